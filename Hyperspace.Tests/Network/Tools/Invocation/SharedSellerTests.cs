using Hyperspace.Actors.Tools.Common;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests a seller whose tool server is shared by several members.</summary>
[ThoroughClass]
public sealed class SharedSellerTests : VirtualTimeTest
{
    [Fact]
    public async Task Call_overtakes_the_backlog_of_another_member()
    {
        var (flooder, seller, _) = await Network.StartTradeAsync();
        var (other, release, arrived) = (await Network.StartAsync("other"), new TaskCompletionSource(), 0);
        await other.ConnectAsync(seller);
        await seller.TrustAsync(other.Id);
        var site = await Network.StartSiteAsync(app => app.MapPost("/", ServeAsync));
        var tool = await seller.OfferAsync(new(site.Urls.First()), "slow", 0);
        var flood = Enumerable.Range(0, ToolLimits.SharedRunsPerServer + 8).Select(_ => CallAsync(flooder)).ToList();
        await Network.UntilAsync(() => Volatile.Read(ref arrived) >= ToolLimits.SharedRunsPerServer);

        Assert.Equal($"{ToolLimits.SharedRunsPerServer + 1}", (await CallAsync(other)).Content);
        release.SetResult();
        Assert.All(await Task.WhenAll(flood), result => Assert.Null(result.Error));

        async Task<ToolResult> CallAsync(TestPeer buyer) =>
            await buyer.CallAsync(new ToolInvoke(tool, (await buyer.BeginAsync(seller)).Id, TimeoutMs: 600_000));

        async Task<string> ServeAsync()
        {
            var position = Interlocked.Increment(ref arrived);
            await (position <= ToolLimits.SharedRunsPerServer ? release.Task : Task.CompletedTask);
            return $"{position}";
        }
    }
}
