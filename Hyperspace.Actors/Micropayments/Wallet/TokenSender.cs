using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Mpp;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Chain;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>
/// Submits token transfers from this peer's wallet, or else through the facilitator. Both routes submit the same authorization, so any attempt can safely
/// be retried. The outcome is always read from a confirmed block. Methods throw <see cref="IOException"/> if the node fails.
/// </summary>
internal sealed class TokenSender(IChains chains, IEvmNodes nodes, PeerIdentity identity, ChainSubmitter submitter, TimeProvider time)
{
    private const string Scheme = "exact";
    private const string NoFacilitator = "No facilitator is configured.";

    // An upper bound for USDC. An estimate would disclose the signature to the node before the transfer is persisted.
    private const ulong TransferGas = 110_000;

    public ReadOnlyMemory<byte> Address => identity.Wallet.Address;

    /// <summary>Checks that an order can be executed, and returns the transfer to persist. Signs nothing.</summary>
    public async Task<Reply<TokenTransfer>> PrepareAsync(TransferOrder order, CancellationToken cancellationToken)
    {
        if (chains.Find(order.ChainId) is not { Options: var chain } reader || nodes.FindNode(order.ChainId) is not { } node)
        {
            return ChainRefusals.NotConfigured(order.ChainId);
        }

        var to = Hex.Parse(order.To);
        var problem = Address.Span.SequenceEqual(to) ? "is this peer's own wallet" : Recipients.Validate(chain, to);
        if (problem is not null)
        {
            return new Refusal(ErrorCodes.InvalidParams, $"{order.To} {problem}. Nothing was sent. Specify the address of the recipient's wallet.");
        }

        if (order.AmountMicro == 0)
        {
            return new Refusal(ErrorCodes.InvalidAmount, "The amount must be greater than zero. Nothing was sent.");
        }

        var block = await node.Confirmed.GetAsync(cancellationToken);
        var nonce = order.Creditor is null
            ? TransferNonces.ForTransfer(order.Id)
            : TransferNonces.ForDebt(identity.PeerId.ToString(), order.Creditor, order.Id);
        if (await reader.IsAuthorizationUsedAsync(Address, nonce, cancellationToken))
        {
            return new Refusal(ErrorCodes.AlreadyServed, $"The chain already has a transfer with the key '{order.Id}'. Nothing more was sent.");
        }

        var validBefore = Math.Max(block.Time, (ulong)time.GetUtcNow().ToUnixTimeSeconds()) + (ulong)WalletLimits.TransferLifetime.TotalSeconds;
        var transfer = new TokenTransfer(
            order,
            Hex.Encode(chain.Token.Address.Span),
            Currency.Parse(chain.Token.Currency),
            Hex.Encode(nonce),
            block.Number,
            validBefore
        );
        var balance = await reader.GetTokenBalanceAsync(Address, cancellationToken);
        if (balance < order.AmountMicro)
        {
            return new Refusal(
                ErrorCodes.PaymentInsufficient,
                $"Cannot send {transfer.Amount}: the wallet holds {new Amount((ulong)balance, transfer.Currency)} on {chain.Name}. Nothing was sent. "
                    + "To add funds, run 'hyperspace wallet fund'."
            );
        }

        if (await HasGasAsync(chain, node, cancellationToken))
        {
            return transfer;
        }

        var error = chain.FacilitatorUrl is not null
            ? (await new FacilitatorClient(chain, time).GetSupportedAsync(cancellationToken)).Check(Scheme)
            : NoFacilitator;
        return error is null ? transfer : new Refusal(ErrorCodes.PaymentInsufficient, $"Nothing was sent. {DescribeNoRoute(chain, error)}");
    }

    /// <summary>
    /// Checks a pending transfer on chain, and submits it if it has no final status yet. Returns the transfer with its updated status or error.
    /// </summary>
    public async Task<TokenTransfer> AdvanceAsync(TokenTransfer transfer, CancellationToken cancellationToken)
    {
        var order = transfer.Order;
        var token = Hex.Parse(transfer.Token);
        var nonce = Hex.Parse(transfer.Nonce);
        if (chains.Find(order.ChainId) is not { } reader || nodes.FindNode(order.ChainId) is not { } node)
        {
            return transfer with { Error = ChainRefusals.NotConfigured(order.ChainId).Message };
        }

        var block = await node.Confirmed.GetAsync(cancellationToken);
        var logs = new TransferLogs(node, token, block);
        if (await logs.IsUsedAsync(Address, nonce, cancellationToken))
        {
            return await ConfirmAsync(transfer, logs, cancellationToken);
        }

        if (block.Time >= transfer.ValidBefore)
        {
            return transfer with { Status = TokenTransferStatus.Failed, Error = "The transfer expired before it reached the chain. No tokens moved." };
        }

        if (!reader.Options.Token.Address.Span.SequenceEqual(token))
        {
            return transfer with { Error = $"The token {transfer.Token} is no longer configured, so the transfer will expire." };
        }

        if (await reader.IsAuthorizationUsedAsync(Address, nonce, cancellationToken))
        {
            return transfer with { Error = null };
        }

        return await SubmitAsync(transfer, reader, node, cancellationToken);
    }

    /// <summary>Finds the transaction that used a transfer's nonce. A hash that this peer knows needs no logs, which nodes limit or do not serve.</summary>
    private async Task<TokenTransfer> ConfirmAsync(TokenTransfer transfer, TransferLogs logs, CancellationToken cancellationToken)
    {
        var own = (await FindIntentAsync(transfer)).View?.TransactionHash;
        foreach (var known in new[] { own, transfer.ReportedHash }.OfType<string>())
        {
            if (await PaysAsync(known))
            {
                return Confirm(known);
            }
        }

        var hash = await logs.FindTransactionAsync(Address, transfer, cancellationToken);
        return await PaysAsync(hash)
            ? Confirm(hash)
            : transfer with
            {
                Error = $"Transaction {hash} used the authorization, but the node does not show the transfer in it.",
            };

        async Task<bool> PaysAsync(string transaction)
        {
            var executed = await logs.ReadAsync(transaction, Hex.Parse(transfer.Nonce), Hex.Parse(transfer.Order.To), cancellationToken);
            return executed.Exists(e => e.From == Hex.Encode(Address.Span) && e.AmountMicro == transfer.Order.AmountMicro);
        }

        TokenTransfer Confirm(string transaction) => transfer with { Status = TokenTransferStatus.Confirmed, TransactionHash = transaction, Error = null };
    }

    /// <summary>
    /// Returns the intent that submits a transfer from the wallet. A rejected intent, such as one whose nonce another program used, cost nothing and is
    /// followed by a new one.
    /// </summary>
    private async Task<(string Id, ChainIntentView? View)> FindIntentAsync(TokenTransfer transfer)
    {
        for (var attempt = 1; ; attempt++)
        {
            var id = $"send-{transfer.Order.ChainId}-{transfer.Nonce}{(attempt > 1 ? $"-{attempt}" : "")}";
            var view = await submitter.FindAsync(id);
            if (view?.Status != ChainIntentStatus.Rejected)
            {
                return (id, view);
            }
        }
    }

    /// <summary>Submits a transfer. The result has no error if a transaction is pending.</summary>
    private async Task<TokenTransfer> SubmitAsync(TokenTransfer transfer, IChainReader reader, IEvmNode node, CancellationToken cancellationToken)
    {
        var chain = reader.Options;
        var order = transfer.Order;
        var authorization = new TransferAuthorization(Address, Hex.Parse(order.To), order.AmountMicro, 0, transfer.ValidBefore, Hex.Parse(transfer.Nonce));
        var signature = identity.Wallet.SignDigest(
            authorization.Digest(new TokenDomain(chain.Token.Name, chain.Token.Version, chain.ChainId, chain.Token.Address.Span))
        );
        string? problem;
        if (await HasGasAsync(chain, node, cancellationToken))
        {
            var (intentId, _) = await FindIntentAsync(transfer);
            var result = await submitter.RunAsync(intentId, chain.ChainId, chain.Token.Address, TokenCalls.TransferWithAuthorization(authorization, signature));
            problem = result.Refusal?.Message ?? "The node does not show the confirmed transaction yet.";
        }
        else if (chain.FacilitatorUrl is not null)
        {
            var token = chain.Token;
            var seconds = (ulong)WalletLimits.TransferLifetime.TotalSeconds;
            var terms = new X402Requirements(chain.ChainId, order.AmountMicro, token.Address, authorization.To, seconds, token.Name, token.Version);
            var reply = await new FacilitatorClient(chain, time).SettleAsync(
                new SignedTransfer(authorization, signature).ToX402Payload(),
                terms.ToJson(),
                cancellationToken
            );
            transfer = transfer with { ReportedHash = reply.Error is null ? reply.TransactionHash : transfer.ReportedHash ?? reply.TransactionHash };
            problem = reply.Error is { } error
                ? DescribeNoRoute(chain, error)
                : "The facilitator reported success, but the node does not show the transfer yet.";
        }
        else
        {
            problem = DescribeNoRoute(chain, NoFacilitator);
        }

        FaultPoints.Hit("wallet.submitted");
        return transfer with { Error = await IsExecutedAsync() ? null : problem };

        // A failed read must not lose the reported hash. The next step reads the chain again, and reports a lasting failure.
        async Task<bool> IsExecutedAsync()
        {
            try
            {
                return await reader.IsAuthorizationUsedAsync(Address, authorization.Nonce, cancellationToken);
            }
            catch (IOException e)
            {
                problem = e.Message;
                return false;
            }
        }
    }

    private async Task<bool> HasGasAsync(ChainOptions chain, IEvmNode node, CancellationToken cancellationToken)
    {
        var gasPrice = await node.GetGasPriceAsync(cancellationToken);
        return await GasFunds.CheckAsync(node, Address, chain.ChainId, TransferGas, gasPrice, cancellationToken) is null;
    }

    private string DescribeNoRoute(ChainOptions chain, string facilitatorError) =>
        $"The wallet has too little ETH for gas. {facilitatorError} "
        + $"Send a little ETH to {Hex.Checksummed(Address.Span)} on {chain.Name}, or check facilitatorUrl in chains.json.";
}
