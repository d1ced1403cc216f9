"""Messages that scripts/generate_proto.py generates."""
