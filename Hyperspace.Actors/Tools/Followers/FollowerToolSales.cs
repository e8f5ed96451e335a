using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Cluster;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p.Rpc;
using static Hyperspace.Actors.Tools.Followers.LeaderSalesHandlers;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>
/// Sells tools over HTTP in a follower. The follower issues payment challenges, and serves x402 <c>batch-settlement</c> vouchers for open channels. Other
/// payments need the leader, because they submit transactions or use state that is not sharded.
/// </summary>
public sealed class FollowerToolSales
{
    private readonly ActorSystem _system;
    private readonly PeerCluster _cluster;
    private readonly FollowerToolServer _tools;
    private readonly Func<PayOptions, HttpShop> _createShop;
    private readonly BorrowedLocks _locks;
    private HttpShop? _shop;

    internal FollowerToolSales(ActorSystem system, FollowerToolServer tools, Func<PayOptions, HttpShop> createShop)
    {
        _system = system;
        _cluster = PeerCluster.For(system)!;
        _tools = tools;
        _createShop = createShop;
        _locks = new(system);
    }

    private HttpShop Shop => _shop ?? throw new InvalidOperationException("The follower has not started selling over HTTP.");

    /// <summary>Starts selling, after the follower has joined. Returns false if the leader does not sell over HTTP.</summary>
    public async Task<bool> TryStartAsync(PayOptions options)
    {
        // The leader accepts only the challenges that name its own URL.
        var leader = await _cluster.Outbound.AskAsync<PayUrl>(_cluster.Leader, new GetPayUrl(), CancellationToken.None).ConfigureAwait(false);
        if (leader is null)
        {
            return false;
        }

        _shop = _createShop(options with { PublicUrl = new Uri(leader.Url) });
        Shop.Sold += (payer, micro) => _system.Report(new VoucherCharged(payer, micro));
        return true;
    }

    /// <summary>Stops charging for calls that are still running, because their buyers have been disconnected.</summary>
    public void OnServerStopped() => Shop.IsDisconnected = true;

    /// <summary>Opens a connection to the leader's HTTP 402 endpoint.</summary>
    public ValueTask<Stream> ConnectToLeaderAsync(CancellationToken cancellationToken) =>
        _system.ConnectToLeaderAsync(ClusterConnection.PayProtocol, cancellationToken);

    /// <summary>Serves a request, or returns null if the leader must serve it. Cancellation stops only the wait for a sale that has started.</summary>
    public async Task<SaleResponse?> TryServeAsync(SaleRequest request, CancellationToken cancellationToken)
    {
        var ready = await _tools.FindReadyToolAsync(request.Tool, cancellationToken).ConfigureAwait(false);
        var tool = ready?.Definition;
        if (tool is null || tool.Streams || tool.Price.IsZero || !tool.Audience.IsPublic)
        {
            return null;
        }

        // A challenge can be slightly outdated, because the price is checked again when the payment arrives.
        if (request.IsUnpaid)
        {
            _system.Report(new HttpResponseSent());
            return await new ToolSales(Shop).ServeAsync(request, cancellationToken).ConfigureAwait(false);
        }

        // The signature is checked first, so that only a channel's payer can wait for its lock.
        var payment = ReadVoucher(request);
        if (payment is null || !MatchesOffer(payment, tool.Price))
        {
            return null;
        }

        var selling = SellAsync(request, payment, cancellationToken);
        try
        {
            return await selling.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            selling.LogFailure(_system.Log, "complete a sale that its buyer canceled");
            _ = selling.ContinueWith(
                sold => sold.Result?.ResponseLease?.Dispose(),
                CancellationToken.None,
                TaskContinuationOptions.OnlyOnRanToCompletion,
                TaskScheduler.Default
            );
            throw;
        }
        catch (RpcException)
        {
            return SaleResponses.Refused(Seller.ShuttingDown);
        }
    }

    private static BatchPayment? ReadVoucher(SaleRequest request)
    {
        var payment = request.FindBatchPayment() is { } json ? BatchPayment.Read(json) : null;
        return payment is { IsRefund: false, Deposit: null } ? payment : null;
    }

    private bool MatchesOffer(BatchPayment payment, Amount price) =>
        Shop.GetBatchOffers(price).Any(offer => offer.Chain.ChainId == payment.Terms.ChainId && offer.Validate(payment) is null);

    private async Task<SaleResponse?> SellAsync(SaleRequest request, BatchPayment payment, CancellationToken cancellationToken)
    {
        var get = new PayeeChannelCommands.Get(payment.ChannelId, null);
        var channel = await PaidStreams.For(_system).AskChannelAsync<PayeeChannelView>(get).WaitAsync(cancellationToken).ConfigureAwait(false);
        if (channel.Value is not { Open: true })
        {
            return null;
        }

        using var held = await _locks.EnterAsync(payment.ChannelId, cancellationToken).ConfigureAwait(false);
        using var inFlight = _cluster.Inbound.TryBegin();
        if (inFlight is null || !_cluster.MaySell)
        {
            return null;
        }

        var response = await new ToolSales(Shop).ServeAsync(request, CancellationToken.None).ConfigureAwait(false);
        _system.Report(new HttpResponseSent());
        _tools.CountServedCall();
        return response;
    }
}
