using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Cluster;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Reputation;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools.Members;
using Hyperspace.Actors.Transport;
using Hyperspace.Contracts;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors;

/// <summary>A process that shares the work of the one that runs a peer: sessions, channels and the calls of other peers (ADR-0060).</summary>
public static class MemberExtensions
{
    /// <summary>What members must have in common with their gateway: messages between them are of one build only.</summary>
    public static string Build { get; } = Digest($"{typeof(PeerOptions).Module.ModuleVersionId} {typeof(Refusal).Module.ModuleVersionId}");

    /// <summary>The same for the settings by which channels and calls are decided: a buyer must get the same terms from each process.</summary>
    public static string SettingsOf(PeerOptions options) =>
        Digest(
            string.Join(
                ' ',
                [
                    options.Profile,
                    options.MaxCreditMicro,
                    options.RefundsFailedCalls,
                    options.ChannelDepositMicro,
                    options.VoucherWindow,
                    options.ChainId,
                    .. options.Chains.SelectMany(chain =>
                        (object[])
                            [
                                chain.ChainId,
                                chain.Confirmations,
                                Hex(chain.Token.Address),
                                chain.Token.Currency,
                                chain.Token.Name,
                                chain.Token.Version,
                                Hex(chain.Escrow),
                                Hex(chain.LegacyEscrow),
                            ]
                    ),
                ]
            )
        );

    /// <summary>
    /// Adds a member to a host, which needs logging. <paramref name="options"/> name its address, the gateway's, and the database with the gateway's term. Its
    /// actor system ends when it is in the cluster no more.
    /// </summary>
    public static IServiceCollection AddHyperspaceMember(this IServiceCollection services, PeerOptions options)
    {
        services.TryAddSingleton(TimeProvider.System);
        services.AddSingleton(options);
        services.AddSingleton(s => IdentityStore.LoadOrCreate(options.DataDirectory, s.GetRequiredService<TimeProvider>()));

        // It signs receipts and refunds, of which none replaces another. Records that do are signed by the gateway alone.
        services.AddSingleton(s => new HybridClock(s.GetRequiredService<TimeProvider>()));
        services.AddChains();
        services.AddTrust();
        return services.AddAkka(EngineExtensions.SystemName(options), (builder, provider) =>
            builder
                .WithHyperspaceEngine(options, provider.GetRequiredService<ILoggerFactory>())
                .WithSessions()
                .WithChannels(new PayerTimes(), (system, _) => MemberCalls.ThroughGateway(system))
                .WithTrustCopy()
                .WithMemberTools()
        );
    }

    /// <summary>Has the member of a host that has started join its gateway.</summary>
    /// <exception cref="TimeoutException">The gateway has not taken it in time.</exception>
    /// <exception cref="ActorNotFoundException">The gateway can't be reached.</exception>
    /// <exception cref="OperationCanceledException">The member has ended meanwhile.</exception>
    public static Task JoinGatewayAsync(this IServiceProvider member) =>
        member
            .GetRequiredService<ActorSystem>()
            .JoinGatewayAsync(
                member.GetRequiredService<ActorRegistry>(),
                typeof(ActorKeys.Connections),
                typeof(ActorKeys.Gossip),
                typeof(ActorKeys.Dht),
                typeof(ActorKeys.Channels),
                typeof(ActorKeys.Chain),
                typeof(ActorKeys.Fetches),
                typeof(ActorKeys.Tasks)
            );

    private static string Hex(ReadOnlyMemory<byte>? address) => Convert.ToHexString(address.GetValueOrDefault().Span);

    private static string Digest(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 8));
}
