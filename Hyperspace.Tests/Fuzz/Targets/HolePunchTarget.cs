using System.Net;
using Hyperspace.Fuzz.Engine;
using Hyperspace.Libp2p.HolePunch;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Fuzz;

/// <summary>Fuzzes the two DCUtR messages that a responder reads, and the addresses that it would dial.</summary>
internal static class HolePunchTarget
{
    public static FuzzTarget Create() =>
        new("dcutr", Run, Seeds)
        {
            IsExpectedException = e => e is HolePunchException,

            // Two bytes can be an empty address, which allocates an exception.
            AllocationPerByte = 4096,
            Dictionary =
            [
                [0x08, 0x64],
                [0x08, 0xac, 0x02],
                [0x12, 0x08, 0x04, 11, 1, 0, 2, 0x06, 0x1c, 0xfd],
                [0x12, 0x08, 0x04, 192, 168, 1, 7, 0x06, 0x1c, 0xfd],
                [0x12, 0x08, 0x04, 127, 0, 0, 1, 0x06, 0, 22],
            ],
        };

    private static void Run(ReadOnlySpan<byte> input)
    {
        var stream = new ByteStream(input.ToArray(), 100);
        var remote = HolePunchMessages.ReadAsync(stream, PunchMessageType.Connect, default).GetCompletedResult();
        var targets = HolePunchMessages.SelectTargets(remote, PublicAddress.IsPublic);
        Invariant.Assert(
            targets.Count <= HolePunchLimits.MaxAddresses && targets.Distinct().Count() == targets.Count,
            "The targets exceed the limit or contain a duplicate."
        );
        Invariant.Assert(targets.All(e => e.Port != 0 && PublicAddress.IsPublic(e.Address)), "A private address of a distant peer would be dialed.");
        var encoded = new ByteStream(HolePunchMessages.Encode(PunchMessageType.Connect, targets), 100);
        Invariant.Assert(
            HolePunchMessages.ReadAsync(encoded, PunchMessageType.Connect, default).GetCompletedResult().SequenceEqual(targets),
            "The addresses changed in a serialization round trip."
        );
        _ = HolePunchMessages.ReadAsync(stream, PunchMessageType.Sync, default).GetCompletedResult();
    }

    private static IEnumerable<byte[]> Seeds()
    {
        string[][] seeds =
        [
            ["11.2.0.2:7421", "[2a00:1::7]:7421", "10.0.0.1:22"],
            ["11.1.0.2:1024", "192.168.1.7:7421", "127.0.0.1:7421"],
        ];
        return seeds.Select(endpoints =>
            (byte[])
                [
                    .. HolePunchMessages.Encode(PunchMessageType.Connect, endpoints.Select(IPEndPoint.Parse)),
                    .. HolePunchMessages.Encode(PunchMessageType.Sync, []),
                ]
        );
    }
}
