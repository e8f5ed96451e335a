using System.Collections.Concurrent;
using System.Numerics;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Micropayments;

namespace Hyperspace.Tests.Micropayments.Charge;

/// <summary>A chain whose responses the test controls. Real settlement is tested against anvil.</summary>
internal sealed class FakeChain(ChainOptions options) : IChains, IChainReader, IEvmNodes, IChainProbe
{
    /// <summary>The submitted intents, by intent ID.</summary>
    public ConcurrentDictionary<string, ChainCommands.Submit> Submitted { get; } = new();

    /// <summary>The status to report for every submitted intent.</summary>
    public ChainIntentStatus Outcome { get; set; } = ChainIntentStatus.Confirmed;

    /// <summary>Selects the intents, by ID, that stay pending whatever <see cref="Outcome"/> is.</summary>
    public Predicate<string> IsStuck { get; set; } = _ => false;

    /// <summary>The token balance of every address.</summary>
    public BigInteger Balance { get; set; } = 1_000_000_000;

    public bool IsDown { get; set; }

    /// <summary>The escrow channel to return for any channel ID, or null if the escrow has no channel.</summary>
    public EscrowChannel? Channel { get; set; }

    public IReadOnlyList<ChainOptions> All => [options];

    public ChainOptions Options => options;

    public IChainReader? Find(ulong chainId) => chainId == options.ChainId ? this : null;

    public IEvmNode? FindNode(ulong chainId) => null;

    public Task<int> GetGasCapacityAsync(ulong chainId) => Task.FromResult(int.MaxValue);

    public Task<bool> HasUptoContractsAsync(ulong chainId) => Task.FromResult(false);

    public Task<bool> WouldExecuteAsync(ChargeAuthorization authorization) => Task.FromResult(true);

    public Task<BigInteger> GetTokenBalanceAsync(ReadOnlyMemory<byte> owner, CancellationToken cancellationToken) =>
        IsDown ? throw new IOException("down") : Task.FromResult(Balance);

    public Task<bool> IsAuthorizationUsedAsync(ReadOnlyMemory<byte> authorizer, ReadOnlyMemory<byte> nonce, CancellationToken cancellationToken) =>
        Task.FromResult(false);

    public Task<bool> HasExpiredUnusedAsync(ReadOnlyMemory<byte> authorizer, ReadOnlyMemory<byte> nonce, ulong validBefore, CancellationToken stop) =>
        throw new NotSupportedException();

    public Task<string?> CheckEscrowAsync(ReadOnlyMemory<byte> escrow, string domainName, CancellationToken cancellationToken) =>
        Task.FromResult<string?>(null);

    public Task<EscrowChannel?> GetChannelAsync(ReadOnlyMemory<byte> escrow, ReadOnlyMemory<byte> channelId, CancellationToken cancellationToken) =>
        IsDown ? throw new IOException("down") : Task.FromResult(Channel);

    /// <summary>The props of the actor that handles settlement requests.</summary>
    public Props Props => Akka.Actor.Props.Create(() => new Settler(this));

    private sealed class Settler : ReceiveActor
    {
        public Settler(FakeChain chain)
        {
            Receive<ChainCommands.Submit>(submit =>
            {
                Assert.Equal(submit, chain.Submitted.GetOrAdd(submit.IntentId, submit));
                Sender.Tell(View(submit.IntentId));
            });
            Receive<ChainCommands.Await>(wait => Sender.Tell(View(wait.IntentId)));

            ChainIntentView View(string id) =>
                new(
                    id,
                    chain.Options.ChainId,
                    chain.IsStuck(id) ? ChainIntentStatus.Pending : chain.Outcome,
                    "0x1",
                    1,
                    72_000,
                    "1",
                    chain.Outcome is ChainIntentStatus.Rejected ? "no funds" : null
                );
        }
    }
}
