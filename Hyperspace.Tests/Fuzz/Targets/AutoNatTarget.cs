using System.Net;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.AutoNat;
using Hyperspace.Libp2p.AutoNat.Wire;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Fuzz;

/// <summary>Fuzzes AutoNAT messages on a stream, and the addresses that a server would dial in response.</summary>
internal static class AutoNatTarget
{
    private static readonly PeerId Requester = KeyPair.FromSeed(Enumerable.Repeat((byte)13, 32).ToArray()).PeerId;
    private static readonly IPAddress Observed = IPAddress.Parse("10.0.0.1");
    private static readonly AutoNatOptions Options = new() { PrivateNetwork = true };

    public static FuzzTarget Create() =>
        new("autonat", Run, Seeds)
        {
            IsExpectedException = e => e is AutoNatException,

            // One byte can be a complete empty message, which allocates a reader, its task and the objects for the checks.
            AllocationPerByte = 4096,
            Dictionary =
            [
                [0x08, 0x00],
                [0x08, 0x01],
                [0x12],
                [0x1a],
                [0x0a, 0x26, 0x00, 0x24],
                [0x12, 0x08, 0x04, 0x0a, 0, 0, 1, 0x06, 0x0f, 0xa1],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var stream = new ByteStream(input.ToArray(), 100);
        while (stream.Remaining > 0)
        {
            var message = AutoNatMessages.ReadAsync(stream, default).GetCompletedResult();
            var dialled = AutoNatMessages.SelectDialBackAddresses(message.Dial?.Peer?.Addrs ?? [], Observed, Options);
            Invariant.Assert(
                dialled.Count <= Options.MaxDials && dialled.Distinct().Count() == dialled.Count,
                "The dial-back addresses exceed the limit or contain a duplicate."
            );
            Invariant.Assert(dialled.All(a => a.Components[0].Value == Observed.ToString() && a.PeerId is null), "A third party would be dialed.");
            _ = message.DialResponse is { HasAddr: true } response ? AutoNatMessages.ParseAddress(response.Addr) : null;
            Invariant.Assert(
                Message.Parser.ParseFrom(Google.Protobuf.MessageExtensions.ToByteArray(message)).Equals(message),
                "A message changed in a serialization round trip."
            );
        }
    }

    private static IEnumerable<byte[]> Seeds()
    {
        Multiaddr[] addresses =
        [
            Multiaddr.Parse("/ip4/10.0.0.1/tcp/4001"),
            Multiaddr.Parse("/ip4/10.0.0.2/tcp/4001"),
            Multiaddr.Parse($"/ip4/10.0.0.1/tcp/1/p2p/{Requester}"),
        ];
        yield return AutoNatMessages.CreateRequest(Requester, addresses).ToLengthPrefixed();
        yield return
        [
            .. AutoNatMessages.CreateResponse(DialBackStatus.Ok, "yes", addresses[0]).ToLengthPrefixed(),
            .. AutoNatMessages.CreateResponse(DialBackStatus.DialError).ToLengthPrefixed(),
        ];
    }
}
