using System.Text.Json.Nodes;
using Hyperspace.Host.Common;
using Hyperspace.Tests.Loop;
using Xunit.Abstractions;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests payments between two real processes that store their journals in PostgreSQL.</summary>
[Collection(PostgresCollection.Name)]
[Nightly]
public class PostgresPaymentTests(PostgresServer server, ITestOutputHelper output)
{
    [ThoroughFact]
    public async Task Ledgers_agree_after_kill_9_of_each_side_and_a_database_crash_during_paid_calls()
    {
        var urls = new Dictionary<string, string> { ["payer"] = await server.CreateAsync(), ["payee"] = await server.CreateAsync() };
        await using var pair = await PaidPair.StartAsync(side => new Dictionary<string, string> { ["HYPERSPACE_DATABASE"] = urls[side] });
        var session = await pair.BeginAsync(1);
        foreach (
            var disturb in (Func<Task>[])
                [
                    () => server.RestartAsync(isCrash: true),
                    async () =>
                    {
                        pair.Payee.Kill();
                        await pair.Payee.DisposeAsync();
                        await pair.StartPayeeAsync();
                    },
                    async () =>
                    {
                        pair.Payer.Kill();
                        await pair.Payer.DisposeAsync();
                        await pair.StartPayerAsync();
                    },
                ]
        )
        {
            // Wait for recovery first. Right after the previous fault, all 40 calls might be rejected.
            await pair.UntilAsync("a call is served", () => CallAsync(pair, session, -1));
            var served = pair.Tool.Served;
            var calls = Enumerable.Range(0, 40).Select(i => CallAsync(pair, session, i)).ToList();
            await Eventually.TrueAsync(() => pair.Tool.Served > served);
            await disturb();
            output.WriteLine($"{(await Task.WhenAll(calls)).Count(ok => ok)} of {calls.Count} calls succeeded");
        }

        await pair.UntilAsync("no payment is in flight or reserved, and both sides agree on the amount", async () =>
            !(await PaidPair.ChannelAsync(pair.Payer, "payer")).InFlight
            && (await pair.SessionAsync(session))["budget"]!["reserved"]!.GetValue<decimal>() == 0
            && (await PaidPair.ChannelAsync(pair.Payer, "payer")).Accepted == (await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent
        );
        Assert.True((await PaidPair.ChannelAsync(pair.Payee, "payee")).Spent > 0);
        foreach (var peer in (ChildPeer[])[pair.Payer, pair.Payee])
        {
            var audit = (await peer.Api.CallAsync("ledger.audit"))!;
            Assert.True(audit["ok"]!.GetValue<bool>(), audit.ToJsonString());
            Assert.DoesNotContain("p@ss", await File.ReadAllTextAsync(peer.LogFile), StringComparison.Ordinal);
            Assert.DoesNotContain("p%40ss", await File.ReadAllTextAsync(peer.LogFile), StringComparison.Ordinal);
        }
    }

    private static async Task<bool> CallAsync(PaidPair pair, string session, int number)
    {
        try
        {
            return (await pair.InvokeAsync(session, number))!["ok"]!.GetValue<bool>();
        }
        catch (Exception e) when (e is CommandException or HttpRequestException or TaskCanceledException)
        {
            // Calls in flight during a kill fail. The test checks only their effect on the ledgers.
            return false;
        }
    }
}
