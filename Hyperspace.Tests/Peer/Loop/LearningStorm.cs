using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Tests.Loop;

/// <summary>
/// An agent that sends learning operations to its peer as fast as possible until the peer dies, and records which operations were acknowledged. Acknowledged
/// operations must be durable, in-flight operations may be present, and no operation may be applied twice.
/// </summary>
/// <param name="provider">The peer whose capabilities are used and voted on.</param>
internal sealed class LearningStorm(string provider)
{
    public const string TaskType = "storm";
    public const int Capabilities = 6;
    private const int Runners = 3;

    /// <summary>The sentences that many runs receive as context. They are dissimilar so that none is treated as a duplicate of another.</summary>
    private static readonly string[] Sentences =
    [
        "Begin with the narrowest query.",
        "Ask for one page at a time.",
        "Quote every identifier exactly.",
        "Leave the language parameter out.",
    ];

    private int _words;

    public ConcurrentQueue<Operation> Operations { get; } = new();

    /// <summary>The run operations, each with its outcome and the context that it received.</summary>
    public IEnumerable<Operation> Runs => Operations.Where(operation => operation.Kind == "run");

    /// <summary>Sends operations until the peer is stopped. Throws if the running peer rejects an operation.</summary>
    public Task RunAsync(ChildPeer peer, CancellationToken stopped) =>
        Task.WhenAll([
            .. Enumerable.Range(0, Runners).Select(i => RepeatUntilStoppedAsync(async () => await RunOnceAsync(peer, i, stopped), stopped)),
            RepeatUntilStoppedAsync(async () => await VoteAsync(peer, stopped), stopped),
            RepeatUntilStoppedAsync(async () => await ReflectAsync(peer, stopped), stopped),
            RepeatUntilStoppedAsync(async () => await RateAsync(peer, stopped), stopped),
        ]);

    /// <summary>Seeds the peer's playbook with the sentences that runs receive as context.</summary>
    public async Task BeginAsync(ChildPeer peer)
    {
        foreach (var sentence in Sentences)
        {
            await ReflectAsync(peer, sentence, null, CancellationToken.None);
        }
    }

    public async Task RunOnceAsync(ChildPeer peer, int runner, CancellationToken stopped)
    {
        var (word, number) = Word();
        var context = (
            await peer.Api.CallAsync(
                "learning.context",
                new JsonObject
                {
                    ["taskType"] = TaskType,
                    ["input"] = word,
                    ["limit"] = Sentences.Length,
                },
                stopped
            )
        )!;
        var capability = $"{provider}/run{number % Capabilities}";
        var reward = runner == 0 ? number / 2 % 2 : 1;
        var operation = new Operation("run", word)
        {
            Capability = capability,
            Good = reward == 1,
            Exemplars = [.. context["exemplars"]!.AsArray().Select(run => run!["runId"]!.GetValue<string>())],
        };
        await DoAsync(operation, async () => operation.Id = (
                await peer.Api.CallAsync(
                    "selfImproving.recordTrajectory",
                    new JsonObject
                    {
                        ["taskType"] = TaskType,
                        ["input"] = word,
                        ["steps"] = new JsonArray(
                            new JsonObject
                            {
                                ["name"] = capability,
                                ["input"] = word,
                                ["ok"] = reward == 1,
                            }
                        ),
                        ["reward"] = reward,
                        ["contextId"] = context["contextId"]!.GetValue<string>(),
                    },
                    stopped
                )
            )!["trajectoryId"]!.GetValue<string>());
        var lesson = context["bullets"]![0]!["id"]!.GetValue<string>();
        await DoAsync(new Operation("helped", lesson), () =>
            peer.Api.CallAsync("lessons.rate", new JsonObject { ["id"] = lesson, ["rating"] = "helpful" }, stopped)
        );
    }

    private Task VoteAsync(ChildPeer peer, CancellationToken stopped)
    {
        var (word, number) = Word();
        var operation = new Operation("vote", word) { Capability = $"{provider}/vote{number % Capabilities}", Good = number % 3 > 0 };
        return DoAsync(operation, () => peer.Api.CallAsync(
                "matrix.feedback",
                new JsonObject
                {
                    ["id"] = operation.Capability,
                    ["query"] = word,
                    ["vote"] = operation.Good ? 1 : -1,
                },
                stopped
            ));
    }

    private async Task ReflectAsync(ChildPeer peer, CancellationToken stopped)
    {
        var (word, number) = Word();
        await ReflectAsync(peer, number % 2 == 0 ? Sentences[number / 2 % Sentences.Length] : $"Prefer {word}.", word, stopped);
        await Task.Delay(TimeSpan.FromMilliseconds(20), stopped);
    }

    private Task ReflectAsync(ChildPeer peer, string sentence, string? execution, CancellationToken stopped) =>
        DoAsync(new Operation("reflect", sentence) { Good = true }, () => peer.Api.CallAsync(
                "learning.reflect",
                new JsonObject
                {
                    ["taskType"] = TaskType,
                    ["execution"] = execution ?? "before",
                    ["outcome"] = "success",
                    ["insights"] = new JsonArray(sentence),
                },
                stopped
            ));

    private async Task RateAsync(ChildPeer peer, CancellationToken stopped)
    {
        using var keys = KeyPair.Generate();
        var operation = new Operation("rate", keys.PeerId.ToString()) { Good = Word().Number % 2 == 0 };
        await DoAsync(operation, () =>
            peer.Api.CallAsync("reputation.rate", new JsonObject { ["peerId"] = operation.Word, ["value"] = operation.Good ? 1 : -1 }, stopped)
        );
        await Task.Delay(TimeSpan.FromMilliseconds(20), stopped);
    }

    private async Task DoAsync(Operation operation, Func<Task> call)
    {
        Operations.Enqueue(operation);
        await call();
        operation.IsAcknowledged = true;
    }

    private static async Task RepeatUntilStoppedAsync(Func<Task> work, CancellationToken stopped)
    {
        try
        {
            while (!stopped.IsCancellationRequested)
            {
                await work();
            }
        }
        catch (Exception e) when (stopped.IsCancellationRequested && e is CommandException { Code: null } or OperationCanceledException)
        {
            // The peer died during the call.
        }
    }

    /// <summary>Returns a unique word that stemming does not change.</summary>
    private (string Word, int Number) Word()
    {
        var number = Interlocked.Increment(ref _words);
        return ("q" + string.Concat(Enumerable.Range(0, 5).Select(i => (char)('a' + ((number >> (4 * i)) & 15)))) + "q", number);
    }

    /// <summary>A write that the agent sent to the peer.</summary>
    internal sealed record Operation(string Kind, string Word)
    {
        public string Capability { get; init; } = "";

        public bool Good { get; init; }

        public IReadOnlyList<string> Exemplars { get; init; } = [];

        /// <summary>The term that a vote or a run adds to the matrix.</summary>
        public uint Term => SearchTokenizer.GetTermSet(Word).Single();

        public string? Id { get; set; }

        public bool IsAcknowledged { get; set; }
    }
}
