using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Tests.Loop;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Tools.Invocation;

/// <summary>Tests calls to a seller that stays connected while it can neither read nor write its payments.</summary>
public sealed class SellerOutageTests : VirtualTimeTest
{
    private static readonly RpcHandler Unavailable = (_, _) => throw new RpcException(RpcStatus.Unavailable, "The database is unavailable.");

    [Fact]
    public async Task Call_with_an_unknown_payment_waits_until_its_deadline_and_pays_once()
    {
        var (buyer, seller, tool) = await Network.StartTradeAsync();
        var session = await buyer.BeginAsync(seller);
        await session.BuyAsync();
        var unwritten = new ToolInvocationFrame { Refused = new() { Code = ErrorCodes.JournalFailed } };
        foreach (var invoke in (RpcHandler[])[Unavailable, (_, _) => AsyncEnumerable.Repeat<ReadOnlyMemory<byte>>(unwritten.ToByteArray(), 1)])
        {
            seller.Rpc.Replace(RpcMethods.ToolInvoke, invoke);
            seller.Rpc.Replace(RpcMethods.ChannelStatus, Unavailable);

            var buying = session.BuyAsync();
            var hurried = await session.InvokeAsync(timeoutMs: 5000).ErrorCodeAsync();
            await Network.PassAsync(TimeSpan.FromSeconds(15));
            seller.Rpc.Restore(RpcMethods.ToolInvoke);
            seller.Rpc.Restore(RpcMethods.ChannelStatus);
            await buying;

            Assert.Contains(hurried, (string?[])[ErrorCodes.PaymentPending, ErrorCodes.Timeout]);
        }

        await session.UntilSpentAsync(3 * Trading.Price);
        Assert.Equal((3, 3 * Trading.Price), (tool.Served, (await seller.SumChannelsAsync()).Spent));
    }
}
