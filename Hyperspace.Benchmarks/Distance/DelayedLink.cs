using System.Buffers.Binary;
using System.Diagnostics;
using System.Globalization;
using System.Net;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>
/// A closed network with the same round-trip time between all hosts. One thread reads the IPv4 packets of every host and delivers each packet to its
/// destination after half a round trip. Packets for any other address are discarded, so nothing leaves the machine.
/// </summary>
internal sealed class DelayedLink : IDisposable
{
    private const int MaxPollMs = 100;
    private const int IpHeaderBytes = 20;
    private const byte Tcp = 6;
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Queue<(TimeSpan Due, LinkHost To, byte[] Packet)> _inFlight = new();
    private readonly TimeSpan _delay;
    private readonly TextWriter? _trace;
    private readonly Thread _forwarder;
    private volatile LinkHost[] _hosts = [];
    private volatile bool _isStopped;

    /// <param name="roundTrip">The round-trip time between any two hosts.</param>
    /// <param name="traceFile">The file that receives one line for each TCP packet, or null for no trace.</param>
    public DelayedLink(TimeSpan roundTrip, string? traceFile)
    {
        _delay = roundTrip / 2;
        _trace = traceFile is null ? null : TextWriter.Synchronized(new StreamWriter(traceFile));
        _forwarder = new Thread(Forward) { IsBackground = true, Name = nameof(DelayedLink) };
        _forwarder.Start();
    }

    /// <summary>Adds a host. Each host has a public address in its own /16, because peers treat private and adjacent addresses differently.</summary>
    public async Task<LinkHost> AddHostAsync(string name)
    {
        var host = await LinkHost.CreateAsync(name, new IPAddress([11, (byte)(_hosts.Length + 1), 0, 1]));
        _hosts = [.. _hosts, host];
        return host;
    }

    /// <summary>Writes a line to the trace, prefixed with the time in seconds.</summary>
    public void Trace(string line) => _trace?.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{_clock.Elapsed.TotalSeconds:0.000} {line}"));

    public void Dispose()
    {
        _isStopped = true;
        _forwarder.Join();
        Array.ForEach(_hosts, host => host.Dispose());
        _trace?.Dispose();
    }

    private void Forward()
    {
        // Busy peers must not lengthen the delay. The link also works if the priority cannot be raised.
        _ = Libc.SetPriority(0, 0, -15);
        var buffer = new byte[ushort.MaxValue];
        while (!_isStopped)
        {
            var hosts = _hosts;
            var entries = Array.ConvertAll(hosts, host => new Libc.PollEntry((int)host.Device.DangerousGetHandle(), Libc.PollIn, 0));
            var timeout = _inFlight.TryPeek(out var next) ? Math.Ceiling((next.Due - _clock.Elapsed).TotalMilliseconds) : MaxPollMs;
            if (Libc.Poll(entries, (nuint)entries.Length, (int)Math.Clamp(timeout, 0, MaxPollMs)) > 0)
            {
                foreach (var (i, host) in hosts.Index())
                {
                    if ((entries[i].ReturnedEvents & Libc.PollIn) != 0 && Libc.Read(host.Device, buffer, buffer.Length) is var length and >= IpHeaderBytes)
                    {
                        Enqueue(host, buffer.AsSpan(0, (int)length));
                    }
                }
            }

            while (_inFlight.TryPeek(out next) && next.Due <= _clock.Elapsed)
            {
                _inFlight.Dequeue();
                if (!next.To.IsDropped)
                {
                    next.To.Deliver(next.Packet);
                }
            }
        }
    }

    private void Enqueue(LinkHost from, ReadOnlySpan<byte> packet)
    {
        var destination = new IPAddress(packet[16..IpHeaderBytes]);
        if (from.IsDropped || packet[0] >> 4 != 4 || Array.Find(_hosts, host => host.Address.Equals(destination)) is not { } to)
        {
            return;
        }

        _inFlight.Enqueue((_clock.Elapsed + _delay, to, packet.ToArray()));
        if (_trace is not null && packet[9] == Tcp)
        {
            var segment = packet[((packet[0] & 15) * 4)..];
            var flag = (segment[13] & 7) switch
            {
                0 => "",
                1 => " FIN",
                2 => " SYN",
                _ => " RST",
            };
            var (fromPort, toPort) = (BinaryPrimitives.ReadUInt16BigEndian(segment), BinaryPrimitives.ReadUInt16BigEndian(segment[2..]));
            Trace($"{from.Name}:{fromPort} > {to.Name}:{toPort} {segment.Length - ((segment[12] >> 4) * 4)}{flag}");
        }
    }
}
