using Google.Protobuf;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Benchmarks.Scale;

/// <summary>Generates the data for the scale benchmark: records from many authors and capabilities from many peers.</summary>
internal sealed class ScaleLoad(int taskTypes)
{
    /// <summary>The start of the IDs of the synthetic providers.</summary>
    public const string ProviderPrefix = "peer";

    private const int Authors = 64;
    private const int CapabilitiesPerPeer = 20;
    private static readonly string[] Nouns =
    [
        "flight",
        "hotel",
        "weather",
        "invoice",
        "map",
        "recipe",
        "contract",
        "song",
        "parcel",
        "patent",
        "train",
        "museum",
    ];
    private static readonly string[] Verbs = ["find", "book", "compare", "translate", "summarize", "convert", "track", "draw", "schedule", "price"];

    private readonly KeyPair[] _authors = [.. Enumerable.Range(0, Authors).Select(_ => KeyPair.Generate())];
    private readonly HybridClock _clock = new(TimeProvider.System);

    /// <summary>Returns the name of the task type with the given index.</summary>
    public static string GetTaskType(int number) => $"scale-{number}";

    /// <summary>Returns the input text of the record with the given index. Queries use the same texts.</summary>
    public static string GetInput(int number) => $"find the flight to city {number * 31 % 200} for {number % 7} people";

    /// <summary>Creates the signed record with the given index.</summary>
    public (int TaskType, byte[] Envelope) CreateRecord(int number)
    {
        var run = new Trajectory
        {
            TaskType = GetTaskType(number % taskTypes),
            Input = GetInput(number),
            Output = "done",
            Reward = number * 7 % 11 / 10.0,
            RecordedMs = (ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(),
        };
        for (var step = 0; step < 2; step++)
        {
            run.Steps.Add(
                new TrajectoryStep
                {
                    Kind = "tool",
                    Name = $"12D3KooWProvider/flights-{(number + step) % 50}",
                    Input = $$"""{"city":"city {{number * 31 % 200}}","people":{{number % 7}},"page":{{step}}}""",
                    Output = "3 flights, the first at 09:40",
                    Ok = number % 9 != 0,
                    DurationUs = 20_000,
                }
            );
        }

        return (
            number % taskTypes,
            SignedEnvelope.Seal(_authors[number % Authors], EnvelopeTypes.Trajectory, run.ToByteArray(), _clock.Next()).Bytes.ToArray()
        );
    }

    /// <summary>Creates the capabilities of remote peers, grouped by peer.</summary>
    public static IEnumerable<MatrixMessages.Offered> CreateCapabilities(int count) =>
        Enumerable
            .Range(0, count)
            .Chunk(CapabilitiesPerPeer)
            .Select(numbers =>
            {
                var peer = $"{ProviderPrefix}{numbers[0] / CapabilitiesPerPeer}";
                return new MatrixMessages.Offered(peer, [.. numbers.Select(i => CreateCapability(peer, i))], DateTimeOffset.UtcNow.AddDays(1));
            });

    /// <summary>Returns the search query with the given index.</summary>
    public static string GetSearchQuery(int number) => $"{Verbs[number % Verbs.Length]} a {Nouns[number / 3 % Nouns.Length]} near city {number % 200}";

    private static Capability CreateCapability(string peer, int i)
    {
        var (verb, noun, other) = (Verbs[i % Verbs.Length], Nouns[i / Verbs.Length % Nouns.Length], Nouns[i / 7 % Nouns.Length]);
        return new Capability(
            $"{peer}/{verb}-{noun}-{i}",
            "tool",
            $"{verb}-{noun}-{i}",
            $"Can {verb} any {noun} or {other} in city {i % 200}, with prices and dates.",
            [noun],
            peer
        );
    }
}
