using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Cluster.Forwarding;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>
/// Sells tools over HTTP in a cluster member. The member issues payment challenges, and serves x402 <c>batch-settlement</c> vouchers for open channels. Other
/// payments need the leader, because they submit transactions or use state that is not sharded.
/// </summary>
public sealed class MemberToolSales(ActorSystem system)
{
    private readonly PeerCluster _cluster = PeerCluster.For(system)!;
    private readonly ToolSales _sales = new();
    private readonly BorrowedLocks _locks = new(system);

    /// <summary>The member's tools. Set when the actor system starts.</summary>
    internal MemberToolServer Tools { private get; set; } = null!;

    /// <summary>Creates the member's payment methods. Set when the actor system starts.</summary>
    internal Func<PayOptions, HttpShop> CreateShop { private get; set; } = null!;

    /// <summary>Starts selling, after the member has joined. Returns false if the leader does not sell over HTTP.</summary>
    public async Task<bool> TryStartAsync(PayOptions options)
    {
        // The leader accepts only the challenges that name its own URL.
        var leader = await _cluster.Outbound.AskAsync<PayUrl>(_cluster.Gateway, new GetPayUrl(), CancellationToken.None).ConfigureAwait(false);
        if (leader is null)
        {
            return false;
        }

        _sales.Shop = CreateShop(options with { PublicUrl = new Uri(leader.Url) });
        _sales.Shop.Sold += (payer, micro) => system.Report(new VoucherCharged(payer, micro));
        return true;
    }

    /// <summary>Stops charging for calls that are still running, because their buyers have been disconnected.</summary>
    public void OnServerStopped() => _sales.Shop!.IsDisconnected = true;

    /// <summary>Opens a connection to the leader's HTTP 402 endpoint, through the cluster port.</summary>
    public async ValueTask<Stream> ConnectToLeaderAsync(CancellationToken cancellationToken)
    {
        var leader = _cluster.GatewayAddress!;
        var certificate = system.Settings.Setup.Get<ClusterTransportSetup>().Value.Certificate;
        return await ForwardedConnection
            .OpenAsync($"{leader.Host}:{leader.Port}", certificate, ClusterConnection.PayProtocol, cancellationToken)
            .ConfigureAwait(false);
    }

    /// <summary>Serves a request, or returns null if the leader must serve it. Cancellation stops only the wait for a sale that has started.</summary>
    public async Task<SaleResponse?> TryServeAsync(SaleRequest request, CancellationToken cancellationToken)
    {
        var ready = await Tools.FindReadyToolAsync(request.Tool, cancellationToken).ConfigureAwait(false);
        var tool = ready?.Definition;
        if (tool is null || tool.Streams || tool.Price.IsZero || !tool.Audience.IsPublic)
        {
            return null;
        }

        // A challenge can be slightly outdated, because the price is checked again when the payment arrives.
        if (request.IsUnpaid)
        {
            system.Report(new HttpResponseSent());
            return await _sales.ServeAsync(request, cancellationToken).ConfigureAwait(false);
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
            selling.LogFailure(system.Log, "complete a sale that its buyer canceled");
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

    /// <summary>Registers the leader's handlers for its members' sales. <paramref name="shop"/> is null if the leader does not sell.</summary>
    internal static void ServeInLeader(ActorSystem system, PeerCluster cluster, PayOptions? pay, HttpShop? shop, IHttpTrafficLog? traffic)
    {
        var url = pay is null ? null : new PayUrl(pay.PublicUrl?.AbsoluteUri ?? $"http://{pay.Listen}");
        cluster.Inbound.HandleUnary<GetPayUrl, PayUrl>((_, _) => Task.FromResult(url));
        if (shop is not null)
        {
            BorrowedLocks.Lend(system, shop.Locks);
            var recorder = system.StartChild(Primitive.Tools, ActorProps.Create(() => new RecorderActor(shop, traffic)), "member-sales");
            system.EventStream.Subscribe(recorder, typeof(HttpResponseSent));
            system.EventStream.Subscribe(recorder, typeof(VoucherCharged));
        }
    }

    private static BatchPayment? ReadVoucher(SaleRequest request)
    {
        var payment = request.FindBatchPayment() is { } json ? BatchPayment.Read(json) : null;
        return payment is { IsRefund: false, Deposit: null } ? payment : null;
    }

    private bool MatchesOffer(BatchPayment payment, Amount price) =>
        _sales.Shop!.GetBatchOffers(price).Any(offer => offer.Chain.ChainId == payment.Terms.ChainId && offer.Validate(payment) is null);

    private async Task<SaleResponse?> SellAsync(SaleRequest request, BatchPayment payment, CancellationToken cancellationToken)
    {
        var get = new PayeeChannelCommands.Get(payment.ChannelId, null);
        var channel = await PaidStreams.For(system).AskChannelAsync<PayeeChannelView>(get).WaitAsync(cancellationToken).ConfigureAwait(false);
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

        var response = await _sales.ServeAsync(request, CancellationToken.None).ConfigureAwait(false);
        system.Report(new HttpResponseSent());
        Tools.CountServedCall();
        return response;
    }

    internal sealed record GetPayUrl : IInternalMessage;

    internal sealed record PayUrl(string Url) : IInternalMessage;

    internal sealed record HttpResponseSent : IInternalMessage;

    internal sealed record VoucherCharged(string Payer, ulong PriceMicro) : IInternalMessage;

    private sealed class RecorderActor : HandlerActor
    {
        public RecorderActor(HttpShop shop, IHttpTrafficLog? traffic)
        {
            Receive<HttpResponseSent>(_ => traffic?.RecordSale());
            Receive<VoucherCharged>(charged => shop.RecordSale(charged.Payer, charged.PriceMicro));
        }
    }
}
