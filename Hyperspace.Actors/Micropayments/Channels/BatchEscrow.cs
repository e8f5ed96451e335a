using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// x402's standard <c>batch-settlement</c> escrow. Transactions are sent by a facilitator, this peer's wallet or the counterparty. The result of
/// an operation is always read from the chain.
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
        _reader = reader;
        _node = node;
        _services = services;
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
    /// <param name="newDepositMicro">The expected total deposit. The operation fails if the authorization is used and the total is lower.</param>
    public Task<EscrowResult> SubmitDepositAsync(EscrowTarget channel, BatchDeposit deposit, Voucher voucher, ulong newDepositMicro) =>
        DepositAsync(new BatchOperation.Deposit(channel, deposit, voucher, newDepositMicro));

    public async Task<EscrowResult> ClaimAsync(IReadOnlyList<EscrowClaim> claims)
    {
        var byChannel = new Dictionary<ChannelId, EscrowResult>();
        var highest = claims.GroupBy(claim => claim.Channel.Id, (_, same) => same.MaxBy(claim => claim.TotalMicro)!);
        foreach (var batch in highest.GroupBy(claim => claim.Channel.Terms.Receiver).SelectMany(same => same.Chunk(ChannelLimits.MaxClaimsPerTransaction)))
        {
            var (result, hasNoRoute) = await ExecuteAsync(new BatchOperation.Payout(batch)).ConfigureAwait(false);
            Array.ForEach(batch, claim => byChannel[claim.Channel.Id] = result);
            var byPayer = batch.GroupBy(claim => claim.Channel.CounterpartyPeerId, (_, own) => own.ToArray()).ToList();
            if (hasNoRoute && byPayer.Count > 1)
            {
                // A payer relays only the claims on its own channels.
                var relayed = await Task.WhenAll(byPayer.Select(own => ExecuteAsync(new BatchOperation.Payout(own), isPeerOnly: true))).ConfigureAwait(false);
                foreach (var (own, outcome) in byPayer.Zip(relayed).Where(pair => !pair.Second.HasNoRoute))
                {
                    Array.ForEach(own, claim => byChannel[claim.Channel.Id] = outcome.Result);
                }
            }
        }

        // A pending result comes first, so that the caller repeats the claims that can still succeed.
        var results = byChannel.Values.ToList();
        var overall = results.Find(result => result is { Refusal: not null, IsFailed: false })
            ?? results.Find(result => result.IsFailed)
            ?? results.LastOrDefault(new EscrowResult(null));
        return overall with { ByChannel = byChannel };
    }

    public Task<EscrowResult> CloseAsync(EscrowClaim claim, int attempt) => RunAsync(new BatchOperation.Payout([claim], Refunds: true));

    public Task<EscrowResult> StartWithdrawalAsync(EscrowTarget channel, int attempt) => RunAsync(new BatchOperation.StartWithdrawal(channel));

    public Task<EscrowResult> FinishWithdrawalAsync(EscrowTarget channel, int attempt) => RunAsync(new BatchOperation.FinishWithdrawal(channel));

    private async Task<EscrowResult> DepositAsync(BatchOperation.Deposit deposit)
    {
        var refused = await _verification.RefuseDepositAsync().ConfigureAwait(false);
        try
        {
            var stateQuery = TokenCalls.AuthorizationState(deposit.Terms.Payer.Span, deposit.Nonce);
            if (refused is null)
            {
                return await RunAsync(deposit).ConfigureAwait(false);
            }

            if (!refused.IsFailed)
            {
                return refused;
            }

            // The settings may have changed since an earlier attempt. If an executed deposit were reported as failed, the payer would never reclaim it.
            var authorizationState = await _node.TryCallAsync(Chain.Token.Address, stateQuery, CancellationToken.None).ConfigureAwait(false);
            var wasExecuted = authorizationState is [.., 1];
            if (!wasExecuted)
            {
                return refused;
            }

            return await RunAsync(deposit).ConfigureAwait(false);
        }
        catch (IOException e)
        {
            return Stalled(deposit, e.Message);
        }
    }

    private async Task<EscrowResult> RunAsync(BatchOperation operation) => (await ExecuteAsync(operation).ConfigureAwait(false)).Result;

    private async Task<string?> CheckContractsAsync(CancellationToken cancellationToken)
    {
        if (await _reader.CheckEscrowAsync(Address, VoucherDomain.Batch, cancellationToken).ConfigureAwait(false) is { } mismatch)
        {
            return mismatch;
        }

        var collector = Hex.Checksummed(BatchContract.Collector.Span);
        if (!await HasCodeAsync(BatchContract.Collector, cancellationToken).ConfigureAwait(false))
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

    private async Task<bool> HasCodeAsync(ReadOnlyMemory<byte> address, CancellationToken cancellationToken) =>
        RpcValue.ReadData(await _node.InvokeAsync("eth_getCode", cancellationToken, Hex.Encode(address.Span), "latest").ConfigureAwait(false)).Length > 0;

    /// <summary>
    /// Reads the state of channels, and whether a deposit's authorization has been used. Reads the given confirmed block, or the latest block if null.
    /// </summary>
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
