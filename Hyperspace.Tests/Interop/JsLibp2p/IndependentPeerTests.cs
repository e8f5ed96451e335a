using System.Diagnostics;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Client.Testing;
using Hyperspace.Tests.Interop.Sdks;
using Hyperspace.Tests.Interop.Sdks.Scenarios;

namespace Hyperspace.Tests.Interop.JsLibp2p;

/// <summary>Runs examples/js-peer, which was written from the specification alone, against a peer process.</summary>
[Nightly]
public sealed class IndependentPeerTests
{
    private static string Folder => Repository.PathOf("examples/js-peer");

    [ThoroughFact]
    public async Task JavaScript_peer_reads_the_vectors_runs_the_loop_and_serves_tasks()
    {
        var missing = await NpmFolder.InstallAsync(Folder);
        Skip.If(missing is not null, missing);
        TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(Folder, null, "node", "--test", "vectors.test.mjs"));

        await using var peer = await TestPeer.StartAsync(["--listen", "/ip4/127.0.0.1/tcp/0", "--embedder", "none"], SdkTestbed.Program);
        var ours = peer.Client;
        await ours.OfferAsync("paid-research", "Researches a question.", (string query) => $"Found: {query}", price: 0.002m, audience: "public");
        await ours.CallAsync(new LearningFollow("research"));

        var address = (await ours.CallAsync(new NodeInfo())).Listen[0];
        var start = new ProcessStartInfo("node", ["loop.mjs", address, "paid-research", "--serve"])
        {
            WorkingDirectory = Folder,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var theirs = Process.Start(start)!;
        var errors = theirs.StandardError.ReadToEndAsync();
        try
        {
            Assert.Contains("Found: What is libp2p?", await ReadAsync("RUN"), StringComparison.Ordinal);
            var learned = await ReadAsync("LEARN");
            var worker = (await ReadAsync("Serving")).Split(' ')[1];
            await Eventually.PollAsync(() => ours.CallAsync(new LedgerIncome()), income => income is [{ Amount.Text: "0.002", Calls: 1 }]);
            var runs = await Eventually.PollAsync(() => ours.CallAsync(new RunsList("research", IncludePublic: true)), runs => runs.Count > 0);
            Assert.Contains(runs[0].RunId!, learned, StringComparison.Ordinal);
            await Eventually.PollAsync(
                () => ours.CallAsync(new LessonsList("research", IncludePublic: true)),
                page => page.PublicLessons is [var lesson] && learned.Contains(lesson.Id, StringComparison.Ordinal)
            );

            var asking = await ours.RunTaskAsync("shout", "?", budget: 0.01m, audience: "public");
            var task = await ours.CallAsync(new RecursiveAnswer(asking.TaskId, "louder"));
            Assert.Equal(("LOUDER", 0.002m, worker), (task.GetOutput<string>(), task.Spent, task.Steps[0].Worker));

            await ours.CallAsync(new ReputationRate(1, PeerId: worker.Split('/')[0]));
            await ReadAsync("Rating 100");
            await ours.CallAsync(new SelfImprovingRecordTrajectory("shout", [new("echo")], 1, Audience: "public"));
            await ReadAsync("Run ");
        }
        finally
        {
            theirs.Kill();
        }

        async Task<string> ReadAsync(string prefix)
        {
            while (await theirs.StandardOutput.ReadLineAsync().WaitAsync(HangGuard.Program) is { } line)
            {
                if (line.StartsWith(prefix, StringComparison.Ordinal))
                {
                    return line;
                }
            }

            throw new InvalidOperationException($"The JavaScript peer exited before '{prefix}': {await errors}");
        }
    }
}
