using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Akka.Event;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.Sessions;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Tools.Shop;

/// <summary>The verifiers, offers and limits of the payment methods that HTTP clients use for tools and models. This type is thread-safe.</summary>
internal sealed class HttpShop(
    Seller seller,
    PayOptions options,
    IChains chains,
    IEvmNodes nodes,
    IEscrows escrows,
    PaymentRoutes routes,
    ReadOnlyMemory<byte> wallet,
    ChallengeKey key,
    ILoggingAdapter log
)
{
    /// <summary>Raised with the payer and the price in micro-units after a <c>batch-settlement</c> call is charged.</summary>
    public event Action<string, ulong>? Sold;

    public Seller Seller => seller;
    public TimeProvider Time => seller.Peer.Time;
    public ILoggingAdapter Log => log;
    public ChargeVerifier Charges { get; } = new(options, chains, wallet, key, seller.Peer.Time, RandomNumberGenerator.GetBytes);
    public MppSessionVerifier Sessions { get; } = new(options, seller.Peer.Options.Chains, wallet, key, RandomNumberGenerator.GetBytes);
    public PaymentRoutes Routes => routes;
    public PermitCheck Permits { get; } = new(nodes);
    public SponsoredTransactions Sponsored { get; } = new(seller.Peer.Time);

    /// <summary>The separate limits of full refunds, so that a deposit that used up the other limits can still be refunded.</summary>
    public SponsoredTransactions FullRefunds { get; } = new(seller.Peer.Time);

    /// <summary>The locks that order each <c>batch-settlement</c> channel's requests. In a cluster, followers also borrow the leader's locks.</summary>
    public ChannelLocks Locks { get; } = new();

    /// <summary>Whether each admitted channel's last charge failed. The channel limit bounds this map.</summary>
    public ConcurrentDictionary<ChannelId, bool> HasFailedCharge { get; } = new();

    /// <summary>Whether the server has closed its connections. Calls that finish afterward are not charged.</summary>
    public bool IsDisconnected { get; set; }

    /// <summary>Creates the payment methods of a process.</summary>
    public static HttpShop Create(IServiceProvider services, PayOptions pay)
    {
        var wallet = services.GetRequiredService<PeerIdentity>().Wallet.Address;
        var key = ChallengeKey.LoadOrCreate(services.GetRequiredService<PeerOptions>().DataDirectory);
        return ActivatorUtilities.CreateInstance<HttpShop>(services, pay, wallet, key, services.GetLog(typeof(HttpShop)));
    }

    /// <summary>Records a sale, which earns the payer more sponsored transactions.</summary>
    public void RecordSale(string payer, ulong priceMicro)
    {
        Sponsored.RecordSale(payer, priceMicro);
        FullRefunds.RecordSale(payer, priceMicro);
        Sold?.Invoke(payer, priceMicro);
    }

    /// <summary>Returns a wallet's token balance, or null if the chain is unreachable. A balance below <paramref name="needed"/> is recent.</summary>
    public async Task<Amount?> GetBalanceAsync(ulong chainId, string address, Amount needed)
    {
        try
        {
            return await routes.Balances.GetBalanceAsync(chainId, address, needed).ConfigureAwait(false);
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Returns the <c>batch-settlement</c> option of each chain for a price.</summary>
    public IEnumerable<BatchOffer> GetBatchOffers(Amount price) =>
        from escrow in escrows.All.OfType<BatchEscrow>()
        where escrow.Chain.Token.Currency == price.Currency.Code
        select new BatchOffer(escrow.Chain, AcceptedPaymentTerms.GetOffer(escrow, wallet), price, options);

    /// <summary>Returns the escrow on an option's chain.</summary>
    public BatchEscrow GetEscrow(BatchOffer offer) => escrows.All.OfType<BatchEscrow>().First(escrow => escrow.Chain.ChainId == offer.Chain.ChainId);

    /// <summary>Returns the <c>batch-settlement</c> options whose escrows are verified, as x402 payment requirements.</summary>
    /// <param name="price">The price of one call.</param>
    /// <param name="chainIds">The chains on which this peer can claim vouchers, or null for all chains.</param>
    public async Task<IReadOnlyList<JsonObject>> ListBatchOffersAsync(Amount price, IReadOnlyCollection<ulong>? chainIds = null)
    {
        var offers = GetBatchOffers(price).Where(offer => chainIds?.Contains(offer.Chain.ChainId) != false).ToList();
        using var deadline = new CancellationTokenSource(ChannelLimits.OfferTimeout, Time);
        var refusals = await Task.WhenAll(offers.Select(offer => GetEscrow(offer).VerifyAsync(deadline.Token))).ConfigureAwait(false);
        return [.. offers.Where((_, i) => refusals[i] is null).Select(offer => offer.ToJson())];
    }
}
