using System.Text.Json.Nodes;

namespace Hyperspace.Benchmarks.Distance;

/// <summary>
/// Measures stores, recalls and searches among six peers, before and after one peer is silently lost. The caller, the lost peer and two others form a
/// circle if the build has circles. The author of the recalled note is a stranger.
/// </summary>
internal sealed class LossPart : IDistancePart
{
    private const string Note = "The lighthouse keeper winds the clockwork at dusk.";
    private const int MaxRecalls = 30;
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(40);
    private static readonly DistanceRow StorePrivate = new("private store after a pause") { MaxRoundTrips = 1 };
    private static readonly DistanceRow StorePublic = new("public store after a pause") { MaxRoundTrips = 1 };
    private static readonly DistanceRow Recall = new("network recall after a pause") { MaxRoundTrips = 1 };
    private static readonly DistanceRow Search = new("search before the loss");

    public string Name => "loss";

    public IReadOnlyList<DistanceRow> Rows =>
        [.. new[] { StorePrivate, StorePublic, Recall, Search }.SelectMany(row => new[] { row, GetFirstRow(row), GetLaterRow(row) })];

    public async Task RunAsync(Trial trial)
    {
        var hub = await trial.StartPeerAsync("hub", 0);
        var lost = await trial.StartPeerAsync("lost", 1);
        var member = await trial.StartPeerAsync("member");
        await trial.StartPeerAsync("stranger");
        var author = await trial.StartPeerAsync("author");
        var caller = await trial.StartPeerAsync("caller");
        var hasCircles = await caller.HasCirclesAsync();
        if (hasCircles)
        {
            await FormCircleAsync(caller, [hub, lost, member]);
        }

        await caller.WaitForToolAsync(lost[CatalogToolKind.Paid]);
        await trial.WaitAsync(20 * trial.RoundTrip);
        await StoreAsync(author, Note, isPublic: true);
        for (var i = 0; i < MaxRecalls && !await TryRecallAsync(); i++)
        {
            await trial.PauseAsync();
        }

        var (notes, searches) = (0, 0);
        (DistanceRow Row, Func<Task> Run)[] operations =
        [
            (StorePrivate, () => StoreAsync(caller, $"Private reminder number {++notes}.", isPublic: false)),
            (StorePublic, () => StoreAsync(caller, $"Public bulletin number {++notes}.", isPublic: true)),
            (Recall, async () => LinkPeer.Require(await TryRecallAsync(), "The recall did not find the stranger's note.")),
            (Search, () => caller.FindNothingAsync(ToolCatalog.UnmatchedQueries[searches++])),
        ];
        foreach (var (row, run) in operations)
        {
            await trial.RunAsync($"warm-up for {row.Name}", run);
        }

        await trial.BeginMeasuringAsync();
        foreach (var (row, run) in operations)
        {
            await trial.TimeAfterPausesAsync(row, _ => run());
        }

        await trial.PauseAsync();
        lost.Host.Drop();
        await Task.WhenAll([trial.WaitAsync(Silence), .. operations.Select(operation => trial.TimeOnceAsync(GetFirstRow(operation.Row), operation.Run))]);
        foreach (var (row, run) in operations)
        {
            await trial.TimeAfterPausesAsync(GetLaterRow(row), _ => run());
        }

        async Task StoreAsync(LinkPeer peer, string content, bool isPublic)
        {
            var note = new JsonObject { ["content"] = content };
            if (isPublic)
            {
                note[hasCircles ? "audience" : "shared"] = hasCircles ? "public" : true;
            }

            var stored = await peer.CallAsync("memory.store", note);
            var copies = stored["copies"]!.GetValue<int>() + (stored["publicCopies"]?.GetValue<int>() ?? 0);
            LinkPeer.Require(copies > 1, $"No other peer stored the note: {stored.ToJsonString()}");
        }

        async Task<bool> TryRecallAsync()
        {
            var found = await caller.CallAsync("memory.recall", new JsonObject { ["query"] = "lighthouse keeper clockwork", ["scope"] = "network" });
            return found.ToJsonString().Contains(Note, StringComparison.Ordinal);
        }
    }

    private static DistanceRow GetFirstRow(DistanceRow row) => new($"{GetOperation(row)} immediately after the loss");

    private static DistanceRow GetLaterRow(DistanceRow row) => new($"{GetOperation(row)} 40 s after the loss") { NoSlowerThan = row };

    private static string GetOperation(DistanceRow row) => row.Name.Split([" after", " before"], StringSplitOptions.None)[0];

    private static async Task FormCircleAsync(LinkPeer admin, IEnumerable<LinkPeer> members)
    {
        await admin.CallAsync("circle.create", new JsonObject { ["name"] = "team" });
        foreach (var member in members)
        {
            var invitation = await admin.CallAsync("circle.invite", new JsonObject { ["name"] = "team" });
            await member.CallAsync("circle.join", new JsonObject { ["ticket"] = invitation["ticket"]!.DeepClone() });
        }
    }
}
