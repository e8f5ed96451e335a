using Akka.Actor;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Shop;

namespace Hyperspace.Actors.Tools.Followers;

/// <summary>The leader's side of <see cref="FollowerToolSales"/>: provides the public URL, lends channel locks and records the followers' sales.</summary>
internal static class LeaderSalesHandlers
{
    /// <summary>Registers the leader's handlers for its followers' sales. <paramref name="shop"/> is null if the leader does not sell.</summary>
    public static void Register(ActorSystem system, PeerCluster cluster, PayOptions? pay, HttpShop? shop, IHttpTrafficLog? traffic)
    {
        var url = pay is null ? null : new PayUrl(pay.PublicUrl?.AbsoluteUri ?? $"http://{pay.Listen}");
        cluster.Inbound.HandleUnary<GetPayUrl, PayUrl>((_, _) => Task.FromResult(url));
        if (shop is not null)
        {
            BorrowedLocks.Lend(system, shop.Locks);
            var recorder = system.StartChild(Component.Tools, ActorProps.Create(() => new RecorderActor(shop, traffic)), "follower-sales");
            system.EventStream.Subscribe(recorder, typeof(HttpResponseSent));
            system.EventStream.Subscribe(recorder, typeof(VoucherCharged));
        }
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
