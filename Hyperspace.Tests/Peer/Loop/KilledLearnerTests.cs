using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Matrix.Model;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Tests.Network;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Loop;

/// <summary>
/// Repeatedly kills a peer with <c>kill -9</c> while it learns. No acknowledged write may be lost or counted twice, and the counters that the peer reports must
/// never decrease.
/// </summary>
public sealed class KilledLearnerTests(ITestOutputHelper output) : RealTimeTest(usesTcp: true)
{
    private static readonly string[] Databases = ["runs.db", "matrix.db", "journal.db"];
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-killed-");
    private readonly int _port = PaidPair.FreePort();
    private TestPeer _neighbour = null!;
    private ChildPeer _victim = null!;

    private string Data => Path.Combine(_directory.FullName, "victim");

    private string NeighboursData => _neighbour.DataDirectory;

    public override async Task InitializeAsync()
    {
        _neighbour = await Network.StartAsync("neighbour");
        await StartAsync();

        // Outcomes are published only for capabilities that the peer knows to be public.
        foreach (var name in Enumerable.Range(0, LearningStorm.Capabilities).SelectMany(i => new[] { $"run{i}", $"vote{i}" }))
        {
            var tool = JsonNode.Parse(
                """{"audience":"public","description":"Storm.","inputSchema":{"type":"object"},"provider":{"type":"builtin","tool":"code-review"}}"""
            )!;
            tool["name"] = name;
            await _neighbour.Api.CallAsync("tool.register", tool.AsObject());
        }

        // Another client searches, because the lessons of a client that has read a stranger's text are held.
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        http.DefaultRequestHeaders.Add(HyperspaceClientOptions.ClientHeader, "searcher");
        using var searcher = new ApiClient(http, _victim.ApiUrl, _victim.Token);
        await Eventually.PollAsync(
            () => searcher.CallAsync("matrix.search", new JsonObject { ["query"] = "storm", ["limit"] = 100 }),
            hits => hits!.AsArray().Count(hit => (string?)hit!["provider"] == _neighbour.Id) == 2 * LearningStorm.Capabilities
        );
    }

    public override async Task DisposeAsync()
    {
        await _victim.DisposeAsync();
        await base.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [ThoroughFact]
    public async Task Acknowledged_writes_are_present_exactly_once_after_each_kill()
    {
        var random = new Random(5);
        var storm = new LearningStorm(_neighbour.Id);
        await _neighbour.Api.CallAsync("learning.follow", new JsonObject { ["taskType"] = LearningStorm.TaskType });
        await storm.BeginAsync(_victim);
        for (var round = 0; round < 3; round++)
        {
            var clock = Stopwatch.StartNew();
            using var stopped = new CancellationTokenSource();
            var storming = storm.RunAsync(_victim, stopped.Token);
            var before = storm.Runs.Count(run => run.IsAcknowledged);
            await Task.WhenAny(storming, Eventually.TrueAsync(() => storm.Runs.Count(run => run.IsAcknowledged) >= before + 5));
            await Task.Delay(TimeSpan.FromMilliseconds(random.Next(50, 700)));
            await stopped.CancelAsync();
            _victim.Kill();
            Assert.Equal(137, await _victim.WaitForExitAsync(CancellationToken.None));
            await storming;
            await _victim.DisposeAsync();
            CheckFiles(storm, round);
            var killed = clock.Elapsed;

            await StartAsync();
            await CheckAsync(storm);
            output.WriteLine(
                $"round {round}: {storm.Operations.Count(operation => operation.IsAcknowledged)} acknowledged "
                    + $"({string.Join(", ", storm.Operations.CountBy(operation => operation.Kind))}), "
                    + $"{storm.Operations.Count(operation => !operation.IsAcknowledged)} in flight; killed after {killed.TotalSeconds:0.0} s, "
                    + $"checked after {clock.Elapsed.TotalSeconds:0.0} s"
            );
        }

        // The neighbor must still accept updates that the peer makes after the crashes.
        await storm.RunOnceAsync(_victim, 1, CancellationToken.None);
        await Eventually.TrueAsync(() =>
        {
            var (own, there) = (LearnerFiles.Sums(Data, _victim.PeerId), LearnerFiles.Sums(NeighboursData, _victim.PeerId));
            return own.Count == there.Count && own.All(sums => there.TryGetValue(sums.Key, out var known) && Bytes(sums.Value).SequenceEqual(Bytes(known)));
        });
    }

    private async Task StartAsync() =>
        _victim = await ChildPeer.StartAsync(
            new ChildPeerOptions("victim", Data, Bootstrap: _neighbour.Address, Listen: $"/ip4/127.0.0.1/tcp/{_port}", Arguments: ["--share", "public"]),
            CancellationToken.None
        );

    /// <summary>Checks the files that the killed peer left on disk.</summary>
    private void CheckFiles(LearningStorm storm, int round)
    {
        var copy = Path.Combine(_directory.FullName, $"copy-{round}");
        LearnerFiles.Copy(Data, copy);
        Assert.All(Databases, file => Assert.Equal("ok", LearnerFiles.CheckIntegrity(copy, file)));

        var runs = LearnerFiles.OwnRuns(copy);
        Assert.All(storm.Runs.Where(run => run.IsAcknowledged), run => Assert.Contains(run.Id!, runs));
        Assert.True(runs.Count <= storm.Runs.Count());

        var own = LearnerFiles.Sums(copy, _victim.PeerId);
        foreach (var vote in storm.Operations.Where(operation => operation.Kind == "vote"))
        {
            Assert.InRange(Counted(own, vote), vote.IsAcknowledged ? 1 : 0, 1);
        }

        AssertRecount(storm, own);
        foreach (var (capability, received) in LearnerFiles.Sums(NeighboursData, _victim.PeerId))
        {
            // The peer must persist data before it sends the data to other peers.
            Assert.True(
                own.TryGetValue(capability, out var known) && (known.Outcomes > received.Outcomes || Bytes(known).SequenceEqual(Bytes(received))),
                $"{capability}: the neighbor received {received.Outcomes} outcomes, but {known?.Outcomes} are on disk."
            );
        }
    }

    /// <summary>Checks the state that the peer reports after a restart.</summary>
    private async Task CheckAsync(LearningStorm storm)
    {
        foreach (var rating in storm.Operations.Where(operation => operation is { Kind: "rate", IsAcknowledged: true }))
        {
            var reputation = (await _victim.Api.CallAsync("reputation.get", new JsonObject { ["peerId"] = rating.Word }))!["reputation"]!.GetValue<double>();
            Assert.True(
                rating.Good ? reputation > 0.5 : reputation < 0.5,
                $"{rating.Word} has reputation {reputation} after a rating (positive: {rating.Good})."
            );
        }

        // Credits and outcomes of the latest runs must not be lost. Journaled credits are signed when their task type is next used.
        await _victim.Api.CallAsync("learning.context", new JsonObject { ["taskType"] = LearningStorm.TaskType });
        await Eventually.PollAsync(() => Task.FromResult(FindMissing(storm)), missing => missing is null);
    }

    private string? FindMissing(LearningStorm storm)
    {
        var own = LearnerFiles.Sums(Data, _victim.PeerId);
        AssertRecount(storm, own);
        if (storm.Runs.FirstOrDefault(run => run.IsAcknowledged && Counted(own, run) != 1) is { } unseen)
        {
            return $"The matrix has no outcome for run {unseen.Id}.";
        }

        var (lessons, credits) = (LearnerFiles.Lessons(Data), LearnerFiles.Credits(Data));
        var rated = storm.Operations.Where(operation => operation is { Kind: "helped", IsAcknowledged: true });
        Assert.All(rated, rating => Assert.Contains(lessons, record => record.Vote?.LessonId == rating.Word));

        // Failed runs also received these lessons, and must not have rated them.
        Assert.DoesNotContain(lessons, record => record.Vote?.Verdict == Contracts.Wire.LessonVerdict.Wrong);
        if (
            storm.Operations.FirstOrDefault(operation =>
                operation is { Kind: "reflect", IsAcknowledged: true } && !lessons.Exists(record => record.Lesson?.Text == operation.Word)
            ) is
            { } unreported
        )
        {
            return $"'{unreported.Word}' is not in the playbook.";
        }

        foreach (var shown in storm.Runs.SelectMany(run => run.Exemplars.Select(id => (Id: id, run.IsAcknowledged))).GroupBy(shown => shown.Id))
        {
            var retrieved = credits.GetValueOrDefault(shown.Key);
            Assert.True(retrieved <= (ulong)shown.Count(), $"Exemplar {shown.Key} was credited {retrieved} times by only {shown.Count()} runs.");
            if (retrieved < (ulong)shown.Count(one => one.IsAcknowledged))
            {
                return $"Exemplar {shown.Key} was credited {retrieved} times, but {shown.Count(one => one.IsAcknowledged)} runs were acknowledged.";
            }
        }

        return null;
    }

    /// <summary>Asserts that the totals match the outcomes that they contain, and that no outcome is counted twice.</summary>
    private static void AssertRecount(LearningStorm storm, IReadOnlyDictionary<string, OutcomeSums> own)
    {
        foreach (var (capability, sums) in own)
        {
            var operations = storm.Operations.Where(operation => operation.Capability == capability).ToList();
            Assert.All(operations, operation => Assert.InRange(Counted(own, operation), 0, 1));
            var counted = operations.FindAll(operation => Counted(own, operation) == 1);
            Assert.Equal(((ulong)counted.Count, (ulong)counted.Count(operation => operation.Good)), (sums.Outcomes, sums.Good));
        }
    }

    private static int Counted(IReadOnlyDictionary<string, OutcomeSums> own, LearningStorm.Operation operation)
    {
        if (!own.TryGetValue(operation.Capability, out var sums) || sums.Terms.BinarySearch(operation.Term) is not (>= 0 and var at))
        {
            return 0;
        }

        Assert.Equal(0u, operation.Good ? sums.BadCounts[at] : sums.GoodCounts[at]);
        return (int)(operation.Good ? sums.GoodCounts[at] : sums.BadCounts[at]);
    }

    private static byte[] Bytes(OutcomeSums sums) => Google.Protobuf.MessageExtensions.ToByteArray(sums.ToWire(""));
}
