using System.Net;
using FsCheck.Xunit;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.MulticastDns;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Tests.Libp2p.MulticastDns;

public class DnsMessageTests
{
    private const string Service = "_p2p._udp.local";
    private static readonly DateTimeOffset Start = new(2026, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly MdnsInterface Link = new(
        "eth0",
        2,
        System.Net.Sockets.AddressFamily.InterNetwork,
        [(IPAddress.Parse("192.168.1.2"), 24), (IPAddress.Parse("fe80::1"), 64), (IPAddress.Parse("2a00:1::2"), 128)]
    );

    private static readonly IPAddress Source = IPAddress.Parse("192.168.1.9");

    [Fact]
    public void Message_round_trips()
    {
        var message = new DnsMessage(
            true,
            [new DnsQuestion(Service, DnsType.Pointer)],
            [DnsRecord.Pointer(Service, 120, "abc." + Service)],
            [DnsRecord.Text("abc." + Service, 4_000_000_000, ["one", "", new string('x', 255)])]
        );
        var read = DnsReader.Read(DnsWriter.Write(message));
        Assert.Equal((message.IsResponse, message.Questions[0]), (read.IsResponse, Assert.Single(read.Questions)));
        Assert.Equal(("abc." + Service, 120u), (Assert.Single(read.Answers).Target, read.Answers[0].Ttl));
        Assert.Equal(message.Additionals[0].Texts, Assert.Single(read.Additionals).Texts);
        Assert.Equal(4_000_000_000, read.Additionals[0].Ttl);
    }

    [Fact]
    public void Query_matches_the_standard_wire_format()
    {
        var peer = New(1);
        Assert.Equal(
            "000000000001000000000000045F703270045F756470056C6F63616C00000C0001",
            Convert.ToHexString(new MdnsResponder(peer, Service, "a", Link).CreateQuery())
        );
    }

    [Fact]
    public void Compressed_names_are_read_and_cyclic_or_forward_pointers_are_rejected()
    {
        // The first record uses compression pointers to the question's name. The second record's name points to the first record's target.
        var message = Convert.FromHexString(
            "000084000001000200000000"
                + "045F703270045F756470056C6F63616C00000C0001"
                + "C00C000C000100000078"
                + "0004"
                + "0161C00C"
                + "C02D0010000100000078"
                + "0003"
                + "026869"
        );
        var read = DnsReader.Read(message);
        Assert.Equal("a." + Service, read.Answers[0].Target);
        Assert.Equal(("a." + Service, "hi"), (read.Answers[1].Name, Assert.Single(read.Answers[1].Texts)));
        foreach (var bad in (string[])["C00C", "C00E0000", "0161C00C", "C0FF", "0161C010C00C", "40" + "00", "80", "3F61"])
        {
            Assert.Throws<DnsException>(() => DnsReader.Read(Convert.FromHexString("000000000001000000000000" + bad + "000C0001")));
        }
    }

    [Property(MaxTest = 1000)]
    public bool Random_bytes_yield_a_message_or_DnsException(byte[] bytes, ushort questions, ushort answers)
    {
        byte[] header = [0, 0, 0x84, 0, (byte)(questions >> 12), (byte)(questions % 4), 0, (byte)(answers % 8), 0, 0, 0, 0];
        foreach (var message in (byte[][])[bytes, [.. header, .. bytes]])
        {
            try
            {
                DnsReader.Read(message);
            }
            catch (DnsException)
            {
                // Expected for invalid input.
            }
        }

        return true;
    }

    [Property(MaxTest = 300)]
    public bool Mutated_or_truncated_response_is_read_or_throws_DnsException(ushort at, byte value)
    {
        var peer = New(1);
        var responder = new MdnsResponder(peer, Service, "a", Link);
        responder.Receive(responder.CreateQuery(), Source);
        var answer = responder.CreateResponse([Multiaddr.Parse("/ip4/192.168.1.2/tcp/4001")], Start)!;
        var cut = answer.AsSpan(0, at % answer.Length).ToArray();
        answer[at % answer.Length] = value;
        foreach (var message in (byte[][])[answer, cut])
        {
            try
            {
                new MdnsResponder(New(2), Service, "b", Link).Receive(message, Source);
            }
            catch (DnsException)
            {
                // Expected for invalid input.
            }
        }

        return true;
    }

    [Fact]
    public void Responder_sends_the_addresses_of_its_interface_at_most_once_per_second()
    {
        var (us, them) = (New(1), New(2));
        var responder = new MdnsResponder(us, Service, "a", Link);
        Multiaddr[] listening =
        [
            .. new[]
            {
                "/ip4/192.168.1.2/tcp/4001",
                "/ip4/8.8.8.8/tcp/4001",
                "/ip6/2a00:1::2/tcp/4001",
                "/ip6/fe80::1/tcp/4001",
                "/ip4/127.0.0.1/tcp/4001",
                "/ip4/10.8.0.2/tcp/4001",
            }.Select(Multiaddr.Parse),
        ];
        Assert.Null(responder.CreateResponse(listening, Start));
        var requester = new MdnsResponder(them, Service, "b", Link);
        Assert.Empty(responder.Receive(requester.CreateQuery(), Source));
        var answer = responder.CreateResponse(listening, Start)!;
        var found = Assert.Single(requester.Receive(answer, Source));
        Assert.Equal(us, found.Peer);
        Assert.Equal([listening[0], listening[2]], found.Addresses);
        Assert.Empty(responder.Receive(answer, Source));

        responder.Receive(requester.CreateQuery(), Source);
        Assert.Equal(Start.AddSeconds(1), responder.ResponseDueAt);
        Assert.Null(responder.CreateResponse(listening, Start.AddSeconds(0.5)));
        Assert.NotNull(responder.CreateResponse(listening, Start.AddSeconds(1)));
        Assert.Null(responder.ResponseDueAt);
    }

    [Fact]
    public void Public_address_is_accepted_only_from_the_host_with_that_IP()
    {
        var (us, them) = (New(1), New(2));
        var answer = DnsWriter.Write(
            new DnsMessage(
                true,
                [],
                [
                    DnsRecord.Pointer(Service, 120, "a." + Service),
                    DnsRecord.Text(
                        "a." + Service,
                        120,
                        [$"dnsaddr=/ip4/8.8.8.8/tcp/1/p2p/{them}", $"dnsaddr=/ip4/10.0.0.1/tcp/1/p2p/{them}", "dnsaddr=nonsense", "other=1"]
                    ),
                ],
                [DnsRecord.Text("b." + Service, 120, [$"dnsaddr=/ip4/10.0.0.2/tcp/1/p2p/{them}"])]
            )
        );
        var responder = new MdnsResponder(us, Service, "c", Link);
        Assert.Equal(["/ip4/10.0.0.1/tcp/1"], Assert.Single(responder.Receive(answer, Source)).Addresses.Select(a => a.ToString()));
        Assert.Equal(2, Assert.Single(responder.Receive(answer, IPAddress.Parse("8.8.8.8"))).Addresses.Count);
        Assert.Empty(new MdnsResponder(us, "_other._udp.local", "c", Link).Receive(answer, Source));
    }

    [Theory]
    [InlineData("2a00:1::99", "fe80::99", true)]
    [InlineData("fd00::99", "fe80::99", true)]
    [InlineData("2a00:2::99", "fe80::99", false)]
    [InlineData("fe80::99", "fe80::99", false)]
    [InlineData("127.0.0.1", "192.168.1.99", false)]
    [InlineData("0.0.0.0", "192.168.1.99", false)]
    [InlineData("127.0.0.1", "192.168.1.2", true)]
    public void Advertised_address_is_accepted_only_if_it_can_belong_to_the_sender(string advertised, string source, bool accepted) =>
        Assert.Equal(accepted, Link.Accepts(IPAddress.Parse(advertised), IPAddress.Parse(source)));

    private static Hyperspace.Libp2p.PeerId New(byte seed)
    {
        var bytes = new byte[32];
        bytes[0] = seed;
        using var keys = KeyPair.FromSeed(bytes);
        return keys.PeerId;
    }
}
