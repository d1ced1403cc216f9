"""The parts of `bench_clients`: hosts, their control plane, its clients, and the scenes."""
