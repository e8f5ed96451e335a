using Akka.Event;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>
/// Provides the routes on which this process can collect HTTP payments. Offers, sales and the owner's warnings all use it. Results are cached, and start
/// afresh when a chain's settings change. This type is thread-safe.
/// </summary>
internal sealed class PaymentRoutes(IChains chains, IChainProbe probe, ReadOnlyMemory<byte> wallet, ILoggingAdapter log, TimeProvider time)
    : IFacilitatorObserver
{
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, ChainRoutes> _chains = [];

    // Only payers with unsettled payments have an entry, and each of them has an actor.
    private readonly Dictionary<PayerKey, int> _unsettledByPayer = [];
    private int _unsettled;
    private DateTimeOffset _warnedAt;

    /// <summary>The payers' balances, which sales read and settlements update.</summary>
    public PayerBalanceCache Balances { get; } = new(chains, time);

    /// <summary>Creates the routes of a process.</summary>
    public static PaymentRoutes Create(IServiceProvider services)
    {
        var address = services.GetRequiredService<PeerIdentity>().Wallet.Address;
        var chainProbe = new ChainProbe(services.GetRequiredService<IEvmNodes>(), address);
        return ActivatorUtilities.CreateInstance<PaymentRoutes>(services, chainProbe, address, services.GetLog(typeof(PaymentRoutes)));
    }

    /// <summary>Returns the routes of a configured chain.</summary>
    public ChainRoutes For(ChainOptions chain)
    {
        lock (_gate)
        {
            // The late answer of a facilitator that the owner has since replaced must not reset the new routes.
            if (!ReferenceEquals(chains.Find(chain.ChainId)?.Options, chain))
            {
                return new(new RouteState(chain, Hex.Encode(wallet.Span)), probe, log, time);
            }

            if (!_chains.TryGetValue(chain.ChainId, out var routes) || !ReferenceEquals(routes.State.Chain, chain))
            {
                _chains[chain.ChainId] = routes = new(new RouteState(chain, Hex.Encode(wallet.Span)), probe, log, time);
            }

            return routes;
        }
    }

    /// <summary>Returns the state of each chain that has a token in a currency.</summary>
    /// <param name="currency">The currency.</param>
    /// <param name="isUrgent">Whether the caller would otherwise refuse a sale or warn the owner, and therefore needs a newer state.</param>
    public async Task<IReadOnlyList<RouteState>> GetAsync(Currency currency, bool isUrgent)
    {
        var routes = chains.All.Where(chain => chain.Token.Currency == currency.Code).Select(For).ToList();
        await Task.WhenAll(routes.Select(chain => chain.RefreshAsync(isUrgent))).ConfigureAwait(false);
        return routes.ConvertAll(GetState);
    }

    /// <summary>Returns the route of a payment on a configured chain.</summary>
    public async Task<CollectionRoute> FindAsync(ulong chainId, RouteQuery query)
    {
        var routes = For(chainId);
        await routes.RefreshAsync(isUrgent: false).ConfigureAwait(false);
        if (GetState(routes).Find(query, time.GetUtcNow()) is { Exists: true } known)
        {
            return known;
        }

        await routes.RefreshAsync(isUrgent: true).ConfigureAwait(false);
        return GetState(routes).Find(query, time.GetUtcNow());
    }

    /// <inheritdoc cref="For(ChainOptions)"/>
    public ChainRoutes For(ulong chainId) => For(chains.Find(chainId)!.Options);

    /// <summary>Returns the refusal for a buyer whose payment has no route. The cause is logged, and is not disclosed to the buyer.</summary>
    public Refusal Refuse(string? problem)
    {
        lock (_gate)
        {
            if (time.GetUtcNow() - _warnedAt >= WarningInterval)
            {
                _warnedAt = time.GetUtcNow();
                log.Warning("HTTP 402 calls are refused, because their payments could not be collected. {0} Run 'hyperspace doctor'.", problem);
            }
        }

        return new(
            ErrorCodes.PeerUnreachable,
            "The seller cannot collect this payment on chain now, so the call was not run. Nothing was charged. Retry later, or call it from a peer."
        );
    }

    /// <inheritdoc/>
    public void RecordEscrowCall(ChainOptions chain, FacilitatorReply reply) => For(chain).RecordEscrowCall(reply);

    /// <summary>Sets the number of a payer's unsettled payments, for which the wallet's gas is reserved.</summary>
    public void SetUnsettled(PayerKey payer, int count)
    {
        lock (_gate)
        {
            _unsettledByPayer.Remove(payer, out var previous);
            _unsettled += count - previous;
            if (count > 0)
            {
                _unsettledByPayer[payer] = count;
            }
        }
    }

    private RouteState GetState(ChainRoutes routes) => routes.State with { Unsettled = Volatile.Read(ref _unsettled) };
}
