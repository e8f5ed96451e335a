using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <inheritdoc/>
internal sealed class Escrows(IChains? chains, IEvmNodes? nodes, EscrowServices services) : IEscrows
{
    private volatile Snapshot _current = new([], []);

    public IReadOnlyList<IEscrow> All
    {
        get
        {
            // The list of chains is replaced when the settings change. Racing threads create equivalent escrows, so no lock is needed.
            var current = _current;
            var configured = chains?.All ?? [];
            if (current.Chains.Equals(configured) || current.Chains.SequenceEqual(configured, ReferenceEqualityComparer.Instance))
            {
                return current.Escrows;
            }

            var updated = new Snapshot(configured, [.. configured.SelectMany(Create)]);
            _current = updated;
            return updated.Escrows;
        }
    }

    /// <summary>Returns the <see cref="IEscrows"/> service, or new escrows if the host has no such service.</summary>
    public static IEscrows Get(IDependencyResolver resolver) => resolver.GetService<IEscrows>() ?? Create(resolver.GetService<IServiceProvider>());

    /// <summary>Creates the escrows of a process.</summary>
    /// <param name="provider">The services of the process.</param>
    /// <param name="call">The function that makes RPC calls, or null to use the <see cref="IRpc"/> service.</param>
    public static IEscrows Create(IServiceProvider provider, UnaryCall? call = null) =>
        new Escrows(
            provider.GetService<IChains>(),
            provider.GetService<IEvmNodes>(),
            new EscrowServices(
                provider.GetRequiredService<PeerIdentity>().Wallet,
                new ChainSubmitter(provider.GetRequiredService<IReadOnlyActorRegistry>()),
                call ?? ((peer, method, payload, deadline) => provider.GetRequiredService<IRpc>().CallUnaryAsync(peer, method, payload, deadline)),
                provider.GetRequiredService<TimeProvider>(),
                provider.GetService<EscrowTimeouts>() ?? new EscrowTimeouts()
            )
            {
                Quotas = provider.GetService<DailyQuotas>(),
                Observer = provider.GetService<IFacilitatorObserver>(),
            }
        );

    public IEscrow? Find(ChannelTerms terms) =>
        All.FirstOrDefault(escrow =>
            escrow.Chain.ChainId == terms.ChainId
            && (uint)escrow.Domain == terms.Domain
            && escrow.Address.Span.SequenceEqual(terms.Escrow.Span)
            && escrow.Chain.Token.Address.Span.SequenceEqual(terms.Token.Span)
        );

    /// <summary>Returns the result of an operation on a channel whose escrow is not configured.</summary>
    public static EscrowResult NotConfigured(ChannelTerms terms) =>
        new(
            new Refusal(
                ErrorCodes.ChannelRefused,
                $"This peer is not configured for the channel's escrow contract and token on chain {terms.ChainId}. "
                    + $"Restart the peer with that chain configured."
            )
        );

    /// <summary>Reads a channel, and converts any failure to a refusal as documented for <see cref="IEscrow.ReadAsync"/>.</summary>
    public static async Task<(EscrowChannel? State, Refusal? Refusal)> ReadAsync(EscrowTarget channel, Func<Task<EscrowChannel?>> read)
    {
        try
        {
            return (await read().ConfigureAwait(false), null);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            var reason = e is IOException ? e.Message : "The request timed out.";
            return (null, new Refusal(ErrorCodes.PeerUnreachable, $"Could not read channel {channel.Id} from chain {channel.Terms.ChainId}. {reason}"));
        }
    }

    private IEnumerable<IEscrow> Create(ChainOptions chain)
    {
        var reader = chains!.Find(chain.ChainId)!;
        if (chain.UsesBatchEscrow && nodes?.FindNode(chain.ChainId) is { } node)
        {
            yield return new BatchEscrow(reader, node, services);
        }

        if (chain.Escrow is { } native)
        {
            yield return new NativeEscrow(reader, ChannelDomain.Native, native, services);
        }

        if (chain.LegacyEscrow is { } legacy)
        {
            yield return new NativeEscrow(reader, ChannelDomain.Legacy, legacy, services);
        }
    }

    private sealed record Snapshot(IReadOnlyList<ChainOptions> Chains, IReadOnlyList<IEscrow> Escrows);
}
