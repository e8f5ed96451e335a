using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>
/// The debtor's side of debt payments. A creditor's wallet address is trusted because it arrives over a connection that authenticates the creditor.
/// </summary>
internal sealed class DebtPayer(IChains chains, CreditAccounts accounts, IRpc rpc)
{
    // A quoted address is persisted, and could carry unknown fields of any size.
    private const int MaxAddressBytes = 512;
    private const int MaxConcurrentQuotes = 128;
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(30);

    /// <summary>Returns the net debts to one peer, or to all peers.</summary>
    public async Task<DebtList> ListAsync(string? creditor, TokenTransferState state, CancellationToken cancellationToken)
    {
        List<DebtView> debts = [];
        foreach (var peers in (creditor is null ? await accounts.ListCreditorsAsync() : [creditor]).Chunk(MaxConcurrentQuotes))
        {
            debts.AddRange((await Task.WhenAll(peers.Select(GetAsync))).SelectMany(debt => debt));
        }

        return new DebtList(debts);

        async Task<IEnumerable<DebtView>> GetAsync(string peer)
        {
            var owed = await accounts.GetOwedToAsync(peer);
            if (state.FindLastPayment(peer) is not { IsFinished: false } last)
            {
                var quotes = await Task.WhenAll(owed.Select(amount => QuoteAsync(peer, amount, cancellationToken)));
                return quotes.Select(quote => quote.Debt);
            }

            var status = last.Status == TokenTransferStatus.Pending ? "is pending" : "is confirmed, but the creditor has not acknowledged it yet";
            return owed.DefaultIfEmpty(Amount.Zero(last.Currency))
                .Select(amount => Unpayable(peer, amount, $"A payment of {last.Amount} {status}. See 'hyperspace wallet transfers'."));
        }
    }

    /// <summary>Checks that a transfer still matches the debt and the creditor's address. Returns the transfer with the creditor's quote attached.</summary>
    public async Task<Reply<TokenTransfer>> PrepareAsync(TokenTransfer transfer, string creditor, CancellationToken cancellationToken)
    {
        var amounts = await accounts.GetOwedToAsync(creditor);
        var owed = amounts.FirstOrDefault(amount => amount.Currency == transfer.Currency, Amount.Zero(transfer.Currency));
        var (debt, address) = await QuoteAsync(creditor, owed, cancellationToken);
        string? problem = null;
        if (address is null)
        {
            problem = debt.Problem;
        }
        else if (debt.Payable < transfer.Amount)
        {
            problem = $"The debt is now {debt.Payable}, not {transfer.Amount}. Run 'hyperspace ledger settle' again.";
        }
        else if (debt.To != transfer.Order.To || debt.ChainId != transfer.Order.ChainId)
        {
            problem = "The creditor's address has changed. Run 'hyperspace ledger settle' again.";
        }
        else if (address.Expires < transfer.ValidBefore)
        {
            problem = "The creditor's quote expires too early. Check the clocks of both computers.";
        }

        return problem is null ? transfer with { DebtAddress = address } : new Refusal(ErrorCodes.Conflict, $"Nothing was sent. {problem}");
    }

    /// <summary>Deducts a confirmed transfer from this peer's debt. A repeated call has no effect.</summary>
    public Task RecordAsync(TokenTransfer transfer, string creditor) =>
        accounts.RecordAsync(
            creditor,
            transfer.Amount,
            isReceived: false,
            transfer.Nonce,
            new(transfer.Order.ChainId, transfer.Token, transfer.TransactionHash!)
        );

    /// <summary>Notifies the creditor of a confirmed transfer. Returns the transfer, either marked as acknowledged or with an error.</summary>
    public async Task<TokenTransfer> NotifyAsync(TokenTransfer transfer, CancellationToken cancellationToken)
    {
        var notice = new DebtNotice
        {
            Address = transfer.DebtAddress,
            TransferId = transfer.Order.Id,
            TransactionHash = ByteString.CopyFrom(Hex.Parse(transfer.TransactionHash!)),
        };
        var (reply, problem) = await CallAsync(transfer.Order.Creditor!, RpcMethods.DebtPaid, notice, DebtNoticeReply.Parser, cancellationToken);
        if (reply is { Recorded: true })
        {
            return transfer with { Status = TokenTransferStatus.Acknowledged, Error = null };
        }

        return transfer with
        {
            Error = problem ?? "The creditor's node does not show the transfer as confirmed yet.",
        };
    }

    private async Task<(DebtView Debt, DebtAddress? Address)> QuoteAsync(string creditor, Amount owed, CancellationToken cancellationToken)
    {
        var usable = chains.All.Where(chain => chain.Token.Currency == owed.Currency.Code).ToList();
        if (usable.Count == 0)
        {
            return (Unpayable(creditor, owed, $"No chain with {owed.Currency} is configured. Run 'hyperspace wallet fund'."), null);
        }

        var (quote, problem) = await CallAsync(
            creditor,
            RpcMethods.DebtQuote,
            new DebtQuery { Currency = owed.Currency.Code },
            DebtQuote.Parser,
            cancellationToken
        );
        if (quote is null)
        {
            return (Unpayable(creditor, owed, problem!), null);
        }

        var matches =
            from chain in usable
            from offered in quote.Addresses
            where offered.ChainId == chain.ChainId && offered.Token.Span.SequenceEqual(chain.Token.Address.Span) && offered.CalculateSize() <= MaxAddressBytes
            where offered.Address.Length == Secp256k1.AddressSize && Recipients.Validate(chain, offered.Address.Memory) is null
            select offered;

        // The lower figure protects against a creditor that inflates the debt, and against a restored backup that lacks an earlier payment.
        var payable = new Amount(Math.Min(owed.MicroUnits, quote.OwedMicro), owed.Currency);
        if (matches.FirstOrDefault() is not { } address)
        {
            var missing = $"The creditor has no address on {usable[0].Name}. Ask its owner to run 'hyperspace wallet payout ADDRESS'.";
            return (Unpayable(creditor, owed, payable.IsZero ? "The creditor's ledger shows no debt." : missing), null);
        }

        return (new DebtView(creditor, owed, payable, address.ChainId, Hex.Checksummed(address.Address.Span), null), address);
    }

    private async Task<(T? Reply, string? Problem)> CallAsync<T>(
        string creditor,
        string method,
        IMessage request,
        MessageParser<T> parser,
        CancellationToken cancellationToken
    )
        where T : class, IMessage<T>
    {
        try
        {
            var response = await rpc.CallUnaryAsync(PeerId.Parse(creditor), method, request.ToByteArray(), CallTimeout, cancellationToken);
            return (parser.ParseFrom(response.Span), null);
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
        {
            var problem = (e as RpcException)?.Status switch
            {
                RpcStatus.PermissionDenied => "The creditor does not serve this peer. Ask its owner to run 'hyperspace trust'.",
                RpcStatus.Unavailable or RpcStatus.DeadlineExceeded => "The creditor is offline or unavailable. Both peers must be running.",
                var status => $"The creditor returned no valid response ({status?.ToString() ?? "malformed"}).",
            };
            return (null, problem);
        }
    }

    private static DebtView Unpayable(string creditor, Amount owed, string problem) => new(creditor, owed, Amount.Zero(owed.Currency), null, null, problem);
}
