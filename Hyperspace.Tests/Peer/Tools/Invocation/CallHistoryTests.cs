using Google.Protobuf;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.CommandLine;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests the owner's history of incoming calls.</summary>
[ThoroughClass]
public sealed class CallHistoryTests : RealTimeTest
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Free_call_that_a_stranger_abandons_is_listed_and_survives_a_restart(int perTokens)
    {
        const string Arguments = """{"sql":"SELECT 1"}""";
        using var abandon = new CancellationTokenSource();
        await using var site = await LoopbackSite.StartAsync(s =>
            s.MapPost("/", context => Task.WhenAll(abandon.CancelAsync(), Task.Delay(Timeout.Infinite, context.RequestAborted)))
        );
        var ada = await Network.StartAsync("ada");
        var eve = await Network.StartAsync("eve");
        await ada.CallAsync(
            "tool.register",
            new
            {
                name = "db",
                description = "Queries.",
                inputSchema = new { },
                provider = new { type = "http", url = site.Urls.First() },
                perTokens,
                audience = "public",
            }
        );
        await eve.ConnectAsync(ada);
        IMessage request =
            perTokens == 0
                ? new ToolInvocation
                {
                    RequestId = "1",
                    Tool = "db",
                    Params = Arguments,
                }
                : new ToolStreamRequest
                {
                    RequestId = "1",
                    Tool = "db",
                    Params = Arguments,
                };
        var method = perTokens == 0 ? RpcMethods.ToolInvoke : RpcMethods.ToolStream;
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () =>
            await eve.Get<IRpc>().CallUnaryAsync(PeerId.Parse(ada.Id), method, request.ToByteArray(), HangGuard.Timeout, abandon.Token)
        );
        await Eventually.PollAsync(() => ada.CallAsync("tool.calls"), calls => calls.AsArray().Count == 1);

        await ada.RestartAsync();
        var listed = await Cli.RunAsync(null, "tools", "calls", "--tool", "db", "--caller", eve.Id, "--data", ada.DataDirectory);
        Assert.Matches($@"{eve.Id} +db .* 0 USDC +{Arguments}.* stranger", listed.Output);
        Assert.Empty((await ada.CallAsync("tool.calls", new { caller = ada.Id })).AsArray());
    }

    [Fact]
    public void Strangers_do_not_evict_a_trusted_call_and_retention_erases_it()
    {
        var (folder, start, retention) = (Directory.CreateTempSubdirectory("hyperspace-calls-"), DateTimeOffset.UnixEpoch, TimeSpan.FromDays(30));
        var (call, all) = (new CallServed("t", new("p"), Amount.MicroUsdc(1), true, TimeSpan.Zero, null), new ListServedCalls(null, null, int.MaxValue, 0));
        using (var store = new CallHistoryStore(Path.Combine(folder.FullName, CallHistoryStore.FileName), retention))
        {
            store.Add([
                (true, call with { At = start, Arguments = "quokka" }),
                .. Enumerable.Repeat((false, call with { At = start + retention }), ToolLimits.MaxLoggedCalls + 1),
            ]);
            Assert.Equal(call with { At = start, Arguments = "quokka" }, store.List(all).Calls[^1]);
            store.Expire(start + retention + TimeSpan.FromSeconds(1));
            Assert.Equal(ToolLimits.MaxLoggedCalls, store.List(all).Calls.Count);
        }

        Assert.All(folder.GetFiles(), file => Assert.DoesNotContain("quokka", File.ReadAllText(file.FullName), StringComparison.Ordinal));
        folder.Delete(recursive: true);
    }
}
