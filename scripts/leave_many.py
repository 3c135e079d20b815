#!/usr/bin/env python3
"""What a client sees while one of four nodes leaves 3,000 partitions: python3 scripts/leave_many.py target/release/atoll

Needs redis-cli, redis-benchmark and the ports 7301-7304 and 7401-7404. Takes some two minutes.
"""
import glob, socket, subprocess, sys, tempfile, time

NODES = (1, 2, 3, 4)


def start(folder, node):
    addresses = 'peer = "127.0.0.1:740{0}"\nclient = "127.0.0.1:730{0}"\n'
    text = f'cluster = "leave"\nnode = {node}\ndir = "{folder}/{node}"\nlog-level = "warn"\n' + addresses.format(node)
    text += "".join(f"[[join]]\nnode = {other}\n" + addresses.format(other) for other in NODES)
    with open(f"{folder}/{node}.toml", "w") as file:
        file.write(text)
    return subprocess.Popen([sys.argv[1], "serve", "--config", file.name], stdout=subprocess.DEVNULL)


def order(*lines):
    said = subprocess.run(["redis-cli", "-p", "7301"], input="\n".join(lines), capture_output=True, text=True)
    assert said.stdout.split() == ["OK"] * len(lines), said


def processor(processes):
    threads = [path for it in processes for path in glob.glob(f"/proc/{it.pid}/task/*/schedstat")]
    return sum(int(open(path).read().split()[0]) for path in threads) / 1e9


def watch(name, staying, is_over):
    """One SET after the other to `default`, 5 ms apart."""
    client, took = socket.create_connection(("127.0.0.1", 7301)), []
    began, worked = time.monotonic(), processor(staying)
    while not is_over(time.monotonic() - began):
        sent = time.monotonic()
        client.sendall(b"SET probe 1\r\n")
        assert (said := client.recv(1000)) == b"+OK\r\n", said
        took.append(1000 * (time.monotonic() - sent))
        time.sleep(0.005)
    took.sort()
    shares = ", ".join(f"p{share} {took[len(took) * share // 100]:.1f}" for share in (50, 90, 99))
    seconds, worked = time.monotonic() - began, processor(staying) - worked
    print(f"{name}: {seconds:.0f} s, {worked:.0f} s of processor; SET in ms: {shares}, longest {took[-1]:.0f}")


with tempfile.TemporaryDirectory() as folder:
    nodes = [start(folder, node) for node in NODES]
    try:
        time.sleep(4)
        order(*(f"KEYSPACE CREATE k{n}" for n in range(1000)), "KEYSPACE CREATE big PARTITIONS 2000")
        time.sleep(5)
        fill = "redis-benchmark -p 7301 -n 20000 -r 20000 set big:__rand_int__ " + "x" * 24
        subprocess.run(fill.split(), capture_output=True, check=True)
        time.sleep(3)
        watch("at rest", nodes[:3], lambda seconds: seconds > 4)
        order("NODE DECOMMISSION 4")
        watch("a node leaves", nodes[:3], lambda _: nodes[3].poll() is not None)
    finally:
        for it in nodes:
            it.kill()
            it.wait()
