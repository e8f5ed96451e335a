using Hyperspace.Actors.Chain;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// x402's standard <c>batch-settlement</c> escrow (ADR-0065). A facilitator, this peer's wallet or the other side of the channel sends each transaction, and
/// the chain alone decides the result.
/// </summary>
internal sealed partial class BatchEscrow : IEscrow
{
    private readonly IChainReader _reader;
    private readonly IEvmNode _node;
    private readonly EscrowServices _services;
    private readonly BatchSigner _signer;
    private readonly EscrowVerification _verification;

    public BatchEscrow(IChainReader reader, IEvmNode node, EscrowServices services)
    {
        (_reader, _node, _services) = (reader, node, services);
        _signer = new BatchSigner(reader.Options, services.Wallet);
        _verification = new EscrowVerification(CheckContractsAsync, services.Time);
    }

    public ChainOptions Chain => _reader.Options;

    public ChannelDomain Domain => ChannelDomain.Batch;

    public ReadOnlyMemory<byte> Address => BatchContract.Address;

    public Task<Refusal?> VerifyAsync(CancellationToken cancellationToken) => _verification.GetAsync(cancellationToken);

    public Task<(EscrowChannel? State, Refusal? Refusal)> ReadAsync(EscrowTarget channel, CancellationToken cancellationToken) =>
        Escrows.ReadAsync(channel, async () =>
        {
            var block = await _node.Confirmed.GetAsync(cancellationToken).ConfigureAwait(false);
            var state = (await ReadStateAsync([channel.Terms], null, block, cancellationToken).ConfigureAwait(false)).First;
            return state.Deposit > 0 || state.RefundNonce > 0 ? state : null;
        });

    public Task<EscrowResult> DepositAsync(EscrowTarget channel, ulong depositMicro, ulong newDepositMicro, ulong validBefore) =>
        DepositAsync(new BatchOperation.Deposit(channel, _signer.SignDeposit(channel.Terms, depositMicro, newDepositMicro, validBefore), null, 0));

    /// <summary>Executes a deposit that an HTTP client signed. Like every operation, it is idempotent, and must be repeated while it is pending.</summary>
    /// <param name="channel">The channel.</param>
    /// <param name="deposit">The client's EIP-3009 authorization, with a 32-byte salt.</param>
    /// <param name="voucher">The client's voucher, which a facilitator requires. It must exceed the claimed total.</param>
    /// <param name="newDepositMicro">The channel's deposit after the operation. The operation fails if the authorization is used and the deposit is lower.</param>
    public Task<EscrowResult> SubmitDepositAsync(EscrowTarget channel, BatchDeposit deposit, Voucher voucher, ulong newDepositMicro) =>
        DepositAsync(new BatchOperation.Deposit(channel, deposit, voucher, newDepositMicro));

    public async Task<EscrowResult> ClaimAsync(IReadOnlyList<EscrowClaim> claims)
    {
        var results = new List<EscrowResult>();
        var highest = claims.GroupBy(claim => claim.Channel.Id, (_, same) => same.MaxBy(claim => claim.TotalMicro)!);
        foreach (var batch in highest.GroupBy(claim => claim.Channel.Terms.Receiver).SelectMany(same => same.Chunk(ChannelLimits.MaxClaimsPerTransaction)))
        {
            var (result, hasNoRoute) = await ExecuteAsync(new BatchOperation.Payout(batch)).ConfigureAwait(false);
            var byPayer = batch.GroupBy(claim => claim.Channel.CounterpartyPeerId).ToList();
            if (!hasNoRoute || byPayer.Count == 1)
            {
                results.Add(result);
                continue;
            }

            // A payer relays only the claims on its own channels.
            var relayed = await Task.WhenAll(byPayer.Select(own => ExecuteAsync(new BatchOperation.Payout([.. own]), isPeerOnly: true))).ConfigureAwait(false);
            results.AddRange(relayed.Select(own => own.HasNoRoute ? result : own.Result));
        }

        // A pending result comes first, so that the caller repeats the claims that can still succeed.
        return results.Find(result => result is { Refusal: not null, IsFailed: false })
            ?? results.Find(result => result.IsFailed)
            ?? results.LastOrDefault(new EscrowResult(null));
    }

    public Task<EscrowResult> CloseAsync(EscrowClaim claim, int attempt) => RunAsync(new BatchOperation.Payout([claim], Refunds: true));

    public Task<EscrowResult> StartWithdrawalAsync(EscrowTarget channel, int attempt) => RunAsync(new BatchOperation.StartWithdrawal(channel));

    public Task<EscrowResult> FinishWithdrawalAsync(EscrowTarget channel, int attempt) => RunAsync(new BatchOperation.FinishWithdrawal(channel));

    private async Task<EscrowResult> DepositAsync(BatchOperation.Deposit deposit) =>
        await _verification.RefuseDepositAsync().ConfigureAwait(false) ?? await RunAsync(deposit).ConfigureAwait(false);

    private async Task<EscrowResult> RunAsync(BatchOperation operation) => (await ExecuteAsync(operation).ConfigureAwait(false)).Result;

    private async Task<string?> CheckContractsAsync(CancellationToken cancellationToken)
    {
        if (await _reader.CheckEscrowAsync(Address, VoucherDomain.Batch, cancellationToken).ConfigureAwait(false) is { } mismatch)
        {
            return mismatch;
        }

        var collector = Hex.Checksummed(BatchContract.Collector.Span);
        if (RpcValue.ReadData(await _node.InvokeAsync("eth_getCode", cancellationToken, collector, "latest").ConfigureAwait(false)).Length == 0)
        {
            return $"Chain {Chain.ChainId} has no deposit collector at {collector}. Set batchEscrow to false in chains.json.";
        }

        var token = Chain.Token;
        var separator = await _node.TryCallAsync(token.Address, Abi.GetSelector("DOMAIN_SEPARATOR()"), cancellationToken).ConfigureAwait(false);
        return new TokenDomain(token.Name, token.Version, Chain.ChainId, token.Address.Span).Separator.SequenceEqual(separator)
            ? null
            : $"The token at {Hex.Checksummed(token.Address.Span)} on chain {Chain.ChainId} does not have the EIP-712 domain '{token.Name}', version "
                + $"{token.Version}. Correct the token in chains.json.";
    }

    /// <summary>Reads channels and a deposit's authorization at a confirmed block, or at the latest block if the block is null.</summary>
    private async Task<BatchState> ReadStateAsync(IReadOnlyList<ChannelTerms> channels, byte[]? depositNonce, EvmBlock? block, CancellationToken stop)
    {
        try
        {
            // The authorization is read first, so that a deposit between the two reads is never seen as used without its funds.
            var isUsed =
                depositNonce is not null
                && new AbiWords(await CallAsync(Chain.Token.Address, TokenCalls.AuthorizationState(channels[0].Payer.Span, depositNonce))).Bool(0);
            var returnData = await CallAsync(Address, BatchContract.GetChannels(channels));
            return BatchContract.ReadChannels(channels, returnData, block ?? new EvmBlock(0, 0, "")) with { IsDepositUsed = isUsed };
        }
        catch (FormatException e)
        {
            throw new IOException($"Chain {Chain.ChainId} ({Chain.Name}): {e.Message}", e);
        }

        Task<byte[]> CallAsync(ReadOnlyMemory<byte> to, byte[] data) =>
            block is null ? _node.CallAsync(to, data, stop) : _node.Confirmed.CallAsync(block, to, data, stop);
    }
}
