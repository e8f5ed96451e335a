using System.Text.Json.Nodes;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>
/// Runs one day's work of every peer in a few minutes, and counts the IP bytes that a peer receives in each phase. The figures check the byte counts of
/// <c>sim network</c>. One peer in ten sells, and at least two do.
/// </summary>
internal sealed class WorkloadPart : IDistancePart
{
    private const int Searches = 20;
    private const int Calls = 10;
    private const int Runs = 10;
    private static readonly string[] TaskTypes = ["research", "bookkeeping", "planning"];

    // Each phase includes this time, so that delayed and batched messages count for the phase that caused them.
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(20);
    private static readonly string[] Phases = ["join", "search", "call", "run", "idle", "total"];
    private static readonly DistanceRow Found = new("searches that found the tool", "%");

    public string Name => "workload";

    public IReadOnlyList<DistanceRow> Rows => [.. Phases.SelectMany(phase => new[] { GetMeanRow(phase), GetSellerRow(phase), GetDurationRow(phase) }), Found];

    public async Task RunAsync(Trial trial)
    {
        var (peers, sellers) = (new List<LinkPeer>(), Math.Max(2, trial.Settings.Peers / 10));
        var start = TimeProvider.System.GetTimestamp();

        // The sellers join last, so the bootstrap peer is not a seller.
        for (var i = trial.Settings.Peers - 1; i >= 0; i--)
        {
            peers.Add(await trial.StartPeerAsync($"peer{peers.Count}", i < sellers ? i : null));
        }

        await trial.BeginMeasuringAsync();
        await trial.WaitAsync(SettleTime);
        RecordTotals("join");

        var found = 0;
        await RunPhaseAsync("search", Searches, async (peer, i) =>
        {
            var wanted = Choose(peer, i, _ => true);
            Interlocked.Add(ref found, (await peer.DiscoverAsync(wanted.Tool.Query)).Contains(wanted.Id) ? 1 : 0);
        });
        trial.Record(Found, 100.0 * found / (Searches * peers.Count));
        await RunPhaseAsync("call", Calls, (peer, i) => peer.InvokeAsync(ChoosePaid(peer, i)));
        await RunPhaseAsync("run", Runs, (peer, i) => peer.CallAsync("selfImproving.recordTrajectory", CreateRun(ChoosePaid(peer, i), i)));
        Record("idle", await IdlePart.CountAsync(peers, () => trial.WaitAsync(trial.Settings.IdleWindow)), trial.Settings.IdleWindow);
        RecordTotals("total");

        OfferedTool ChoosePaid(LinkPeer peer, int step) => Choose(peer, step, tool => tool.Kind == CatalogToolKind.Paid);

        // Each peer cycles through the other peers' tools, alternating between sellers, from its own starting point.
        OfferedTool Choose(LinkPeer peer, int step, Func<CatalogTool, bool> filter)
        {
            var tools = peers.Where(seller => seller != peer).SelectMany(seller => seller.Tools.Index()).Where(entry => filter(entry.Item.Tool)).ToList();
            return tools.OrderBy(entry => entry.Index).ElementAt((peers.IndexOf(peer) + step) % tools.Count).Item;
        }

        async Task RunPhaseAsync(string phase, int steps, Func<LinkPeer, int, Task> step)
        {
            var phaseStart = TimeProvider.System.GetTimestamp();
            var received = await IdlePart.CountAsync(peers, async () =>
            {
                await Task.WhenAll(
                    peers.Select(async peer =>
                    {
                        for (var i = 0; i < steps; i++)
                        {
                            await trial.RunAsync($"{phase} {i + 1} of {peer.Host.Name}", () => step(peer, i));
                            await trial.PauseAsync();
                        }
                    })
                );
                await trial.WaitAsync(SettleTime);
            });
            Record(phase, received, TimeProvider.System.GetElapsedTime(phaseStart));
        }

        void RecordTotals(string phase) => Record(phase, [.. peers.Select(peer => peer.Host.ReceivedBytes)], TimeProvider.System.GetElapsedTime(start));

        void Record(string phase, long[] received, TimeSpan duration)
        {
            trial.Record(GetMeanRow(phase), received.Average());
            trial.Record(GetSellerRow(phase), received.TakeLast(sellers).Average());
            trial.Record(GetDurationRow(phase), duration.TotalSeconds);
        }
    }

    private static DistanceRow GetMeanRow(string phase) => new($"{phase}, received per peer", "B");

    private static DistanceRow GetSellerRow(string phase) => new($"{phase}, received per seller", "B");

    private static DistanceRow GetDurationRow(string phase) => new($"{phase}, duration", "s");

    private static JsonObject CreateRun(OfferedTool used, int number) =>
        new()
        {
            ["taskType"] = TaskTypes[number % TaskTypes.Length],
            ["input"] = $"Please {used.Tool.Query}, request {number}.",
            ["output"] = "One entry matches.",
            ["reward"] = 0.9,
            ["steps"] = new JsonArray(
                new JsonObject
                {
                    ["tool"] = used.Id,
                    ["input"] = new JsonObject { ["query"] = $"entry {number}" },
                    ["output"] = "One entry matches.",
                    ["cost"] = ToolCatalog.Price,
                }
            ),
        };
}
