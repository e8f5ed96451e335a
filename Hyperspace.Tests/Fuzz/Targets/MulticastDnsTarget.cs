using System.Net;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.MulticastDns;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Fuzz;

/// <summary>Fuzzes multicast DNS packets, which any host on the local network can send.</summary>
internal static class MulticastDnsTarget
{
    private const string Service = "_p2p._udp.local";
    private static readonly PeerId Local = KeyPair.FromSeed(Enumerable.Repeat((byte)14, 32).ToArray()).PeerId;
    private static readonly PeerId Other = KeyPair.FromSeed(Enumerable.Repeat((byte)15, 32).ToArray()).PeerId;
    private static readonly IPAddress Source = IPAddress.Parse("192.168.0.7");
    private static readonly MdnsInterface Link = new("eth0", 2, Source.AddressFamily, [(Source, 24)]);
    private static readonly Multiaddr[] Addresses = [Multiaddr.Parse("/ip4/192.168.0.7/tcp/4001")];

    public static FuzzTarget Create() =>
        new("multicast-dns", Run, Seeds)
        {
            IsExpectedException = e => e is DnsException,

            // A two-byte compression pointer can expand to a 255-byte name, so the decoded text can be larger than the message.
            MaxLength = 9100,
            AllocationPerByte = 2048,
            Dictionary =
            [
                [0xc0, 0x0c],
                [0xc0, 0x00],
                [0x84, 0x00],
                [0x00, 0x0c, 0x00, 0x01],
                [0x00, 0x10, 0x00, 0x01],
                "dnsaddr="u8.ToArray(),
                "/ip4/192.168.0.7/tcp/1/p2p/"u8.ToArray(),
                [0x04, .. "_p2p"u8],
                [0x05, .. "local"u8, 0x00],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var message = DnsReader.Read(input);
        Invariant.Assert(
            message.Questions.Count + message.Answers.Count + message.Additionals.Count <= DnsReader.MaxEntries,
            "The number of decoded entries exceeds the limit."
        );
        var responder = new MdnsResponder(Local, Service, "instance", Link);
        var found = responder.Receive(input, Source);
        Invariant.Assert(
            found.All(f => f.Peer != Local && f.Addresses.Count is > 0 and <= 16 && f.Addresses.All(a => a.PeerId is null)),
            "A discovered peer is the local peer or has an invalid address list."
        );
        if (responder.ResponseDueAt is { } due && responder.CreateResponse(Addresses, due) is { } response)
        {
            Invariant.Assert(DnsReader.Read(response).IsResponse, "The reply to a query is not marked as a response.");
        }
    }

    private static IEnumerable<byte[]> Seeds()
    {
        var other = new MdnsResponder(Other, Service, "other", Link);
        yield return other.CreateQuery();
        _ = other.Receive(new MdnsResponder(Local, Service, "instance", Link).CreateQuery(), Source);
        yield return other.CreateResponse(Addresses, DateTimeOffset.UnixEpoch)!;

        // The same response with compressed names.
        yield return
        [
            0,
            0,
            0x84,
            0,
            0,
            0,
            0,
            1,
            0,
            0,
            0,
            0,
            4,
            .. "_p2p"u8,
            4,
            .. "_udp"u8,
            5,
            .. "local"u8,
            0,
            0,
            12,
            0,
            1,
            0,
            0,
            0,
            120,
            0,
            4,
            1,
            (byte)'x',
            0xc0,
            12,
        ];
    }
}
