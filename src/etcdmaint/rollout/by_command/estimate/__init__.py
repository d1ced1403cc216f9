"""Works out for `storage estimate` what compression would save, and what the rewrite would take.

`scan.py` reads etcd or its file, and `forecast.py` predicts the file's size and the batches from that.
"""
