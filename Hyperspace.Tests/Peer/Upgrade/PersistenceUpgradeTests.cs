using System.Formats.Tar;
using System.IO.Compression;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Recursive;

namespace Hyperspace.Tests.Upgrade;

/// <summary>Opens the data directories in <c>released-data.tar.gz</c>, which the released program wrote, and continues their work.</summary>
/// <remarks>
/// The archive holds two peers with throwaway keys. Alice's circle admitted Bob and Carol, removed Carol and promoted Bob. Each wrote a note and a lesson.
/// Alice paid a stranger from a deposit on a local chain. At Bob, she started a batch of ten tasks, and a task that asked a question. A script did this with
/// that program's TypeScript SDK, and killed the peers after four tasks of the batch. The archive omits the API's files, locks, shared memory and
/// <c>chains.json</c>. Never regenerate it: add another archive for a later release.
/// </remarks>
public sealed class PersistenceUpgradeTests : RealTimeTest
{
    private static readonly DateTimeOffset KilledAt = new(2027, 1, 10, 7, 47, 7, TimeSpan.Zero);

    [Fact]
    public async Task Released_data_opens_whole_and_its_work_continues()
    {
        var alice = await StartAsync("alice");
        await CheckCircleAsync(alice);
        await CheckPlaybookAsync(alice);
        await CheckChannelAsync(alice);

        var bob = await StartAsync("bob");
        await FinishBatchAsync(alice, bob);
        await AnswerQuestionAsync(alice, bob);

        var income = await bob.CallAsync(new LedgerIncome());
        Assert.Equal([("task.classify", "0.04"), ("task.double", "0.1")], income.Select(tool => (tool.Name ?? "", tool.Amount.Text)).Order());
        Assert.Empty((await alice.CallAsync(new LedgerAudit())).Differences);
    }

    private static async Task CheckCircleAsync(TestPeer alice)
    {
        var members = await alice.CallAsync(new CircleMembers("team"));
        Assert.Equal([("alice", "admin"), ("bob", "admin")], members.Select(member => (member.DisplayName, member.Role)).Order());

        var notes = await alice.CallAsync(new MemoryList());
        Assert.Equal(
            [("The spare key is in the drawer.", "private"), ("Staging is read-only on Sundays.", "team"), ("The shop opens at nine.", "team")],
            notes.Select(note => (note.Content, note.Audience))
        );
    }

    private static async Task CheckPlaybookAsync(TestPeer alice)
    {
        var playbook = await alice.CallAsync(new PlaybookShow("triage"));
        Assert.Contains("Send voucher problems to billing.", playbook.Instructions, StringComparison.Ordinal);
        Assert.Contains("Route broken brakes to repairs.", playbook.Instructions, StringComparison.Ordinal);
        Assert.Contains("A late parcel belongs in the shipping queue.", playbook.Instructions, StringComparison.Ordinal);
        Assert.DoesNotContain("Send voucher problems to shipping.", playbook.Instructions, StringComparison.Ordinal);
    }

    private static async Task CheckChannelAsync(TestPeer alice)
    {
        var channel = Assert.Single(await alice.CallAsync(new MicropaymentsChannelList()), channel => channel.OnChain);
        Assert.Equal(("payer", "open", 1m, 0.25m), (channel.Side, channel.Phase, channel.Deposit, channel.Accepted));
    }

    private static async Task FinishBatchAsync(TestPeer alice, TestPeer bob)
    {
        var session = await alice.CallAsync(new StateBegin(Budget: 1m, IdempotencyKey: "batch"));
        Assert.Equal((10, 4), (session.Tasks.Total, session.Tasks.Completed));

        await using var worker = await TaskAgent.ServeAsync(bob, "double", (_, task) => Task.FromResult<JsonNode?>(2 * GetItem(task)), price: 0.01);
        await alice.ConnectAsync(bob);
        session = await alice.Network.PollAsync(() => alice.CallAsync(new StateGet(session.Id)), batch => batch.RunningTasks == 0);

        Assert.Equal((10, 0.1m), (session.Tasks.Completed, session.Budget.Spent));
        Assert.Equal([5, 6, 7, 8, 9, 10], worker.Tasks.Select(GetItem).Order());

        static int GetItem(JsonNode task) => (int)task["data"]!["n"]!;
    }

    private static async Task AnswerQuestionAsync(TestPeer alice, TestPeer bob)
    {
        var asking = Assert.Single(await alice.CallAsync(new RecursiveList(Status: "input-required")));
        Assert.Equal("Which queue?", Assert.Single((await alice.CallAsync(new RecursiveGet(asking.TaskId))).Questions).Text);

        await using var worker = await TaskAgent.ServeAsync(bob, "classify", (_, task) => Task.FromResult(task["answers"]![0]!["answer"]), price: 0.02);
        var answered = await alice.CallAsync(new RecursiveAnswer(asking.TaskId, "repairs"));

        Assert.Equal(("repairs", 0.04m), (answered.GetOutput<string>(), answered.Spent));
    }

    private async Task<TestPeer> StartAsync(string name)
    {
        var peer = Network.Add(name);
        await using var archive = File.OpenRead(Repository.PathOf("Hyperspace.Tests/Peer/Upgrade/released-data.tar.gz"));
        await using var reader = new TarReader(new GZipStream(archive, CompressionMode.Decompress));
        while (await reader.GetNextEntryAsync() is { } entry)
        {
            if (entry.Name.Split('/') is [var owner, var file] && owner == name)
            {
                await entry.ExtractToFileAsync(Path.Combine(peer.DataDirectory, file), overwrite: false);
            }
        }

        // On a later date, the tasks would have expired, and retention would delete them.
        peer.Clock.Skew = KilledAt.AddMinutes(1) - Network.Time.GetUtcNow();
        await peer.StartAsync();
        return peer;
    }
}
