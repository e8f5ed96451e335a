using System.Buffers;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Evm;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Wallet;

/// <summary>
/// The creditor's side of debt payments: <c>debt.quote</c> and <c>debt.paid</c>. It needs no journal, because the debtor retries <c>debt.paid</c> until it
/// is acknowledged.
/// </summary>
internal sealed class DebtRpc(IChains chains, IEvmNodes nodes, PeerIdentity identity, IPeerDirectory directory, CreditAccounts accounts, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly KeyedRateLimiter<string> _notices = new(WalletLimits.MaxNoticesPerMinute, ChannelLimits.MaxChannels);
    private readonly KeyedRateLimiter<string> _strangerNotices = new(WalletLimits.MaxStrangerNoticesPerMinute, 1);

    /// <summary>Registers the handlers.</summary>
    public void Register(IRpc rpc)
    {
        ChannelRpc.Serve(rpc, RpcMethods.DebtQuote, DebtQuery.Parser, (query, caller, _) => TranslateFailureAsync(QuoteAsync(query, caller.Value)));
        ChannelRpc.Serve(rpc, RpcMethods.DebtPaid, DebtNotice.Parser, (notice, caller, ct) => TranslateFailureAsync(RecordAsync(notice, caller.Value, ct)));
    }

    private async Task<IMessage> QuoteAsync(DebtQuery query, string debtor)
    {
        var quote = new DebtQuote { OwedMicro = (await accounts.GetOwedByAsync(debtor)).Find(owed => owed.Currency.Code == query.Currency).MicroUnits };

        // A signed address admits notices, which cost requests to the chain's node.
        if (quote.OwedMicro == 0 && !directory.IsTrusted(debtor))
        {
            return quote;
        }

        foreach (var chain in chains.All.Where(chain => chain.Token.Currency == query.Currency))
        {
            var address = new DebtAddress
            {
                ChainId = chain.ChainId,
                Token = ByteString.CopyFrom(chain.Token.Address.Span),
                Address = ByteString.CopyFrom((chain.PayoutAddress ?? identity.Wallet.Address).Span),
                Expires = (ulong)(time.GetUtcNow() + WalletLimits.QuoteLifetime).ToUnixTimeSeconds(),
            };
            address.Signature = ByteString.CopyFrom(identity.Keys.Sign(GetSignedBytes(address, debtor)));
            quote.Addresses.Add(address);
        }

        return quote;
    }

    private async Task<IMessage> RecordAsync(DebtNotice notice, string debtor, CancellationToken cancellationToken)
    {
        // The signature admits the caller, so a payment still counts if the debtor has left the circle since.
        if (
            notice is not { Address: { } quoted, TransactionHash.Length: Keccak256.Size }
            || !identity.Keys.PublicKey.Verify(GetSignedBytes(quoted, debtor), quoted.Signature.Span)
        )
        {
            throw new RpcException(RpcStatus.InvalidArgument, "debt.paid requires a 32-byte transaction hash and an address that was quoted to the caller.");
        }

        CountNotice(debtor);
        if (
            chains.Find(quoted.ChainId)?.Options.Token is not { } token
            || !token.Address.Span.SequenceEqual(quoted.Token.Span)
            || nodes.FindNode(quoted.ChainId) is not { } node
        )
        {
            return new DebtNoticeReply();
        }

        var logs = new TransferLogs(node, token.Address, await node.Confirmed.GetAsync(cancellationToken));
        var nonce = TransferNonces.ForDebt(debtor, creditor: identity.PeerId.ToString(), notice.TransferId);

        // A relay could add its own tiny transfer with the same nonce to the transaction.
        var hash = Hex.Encode(notice.TransactionHash.Span);
        var executed = (await logs.ReadAsync(hash, nonce, quoted.Address.Memory, cancellationToken)).MaxBy(e => e.AmountMicro);
        if (
            executed is not { AmountMicro: > 0 }
            || executed.Time > quoted.Expires
            || !await logs.IsUsedAsync(Hex.Parse(executed.From), nonce, cancellationToken)
        )
        {
            return new DebtNoticeReply();
        }

        var payout = quoted.Address.Span.SequenceEqual(identity.Wallet.Address.Span) ? null : Hex.Encode(quoted.Address.Span);
        var payment = new OnChainPayment(quoted.ChainId, Hex.Encode(token.Address.Span), hash, payout);
        await accounts.RecordAsync(debtor, new Amount(executed.AmountMicro, Currency.Parse(token.Currency)), isReceived: true, Hex.Encode(nonce), payment);
        FaultPoints.Hit("debt.received");
        return new DebtNoticeReply { Recorded = true };
    }

    private void CountNotice(string debtor)
    {
        lock (_gate)
        {
            var now = time.GetUtcNow();
            if (!_notices.TryTake(debtor, now) || (!directory.IsTrusted(debtor) && !_strangerNotices.TryTake("", now)))
            {
                throw new RpcException(RpcStatus.ResourceExhausted, "Too many payment notices. Try again in a minute.");
            }
        }
    }

    private static async Task<IMessage> TranslateFailureAsync(Task<IMessage> handler)
    {
        try
        {
            return await handler;
        }
        catch (IOException)
        {
            // The details describe this peer's node, so they are not returned.
            throw new RpcException(RpcStatus.Unavailable, "This peer cannot read the transaction or its own ledger. Try again later.");
        }
    }

    private static byte[] GetSignedBytes(DebtAddress address, string debtor)
    {
        var writer = new ArrayBufferWriter<byte>();
        SignedBytes.Append(writer, "hyperspace-debt-address"u8);
        SignedBytes.Append(writer, Encoding.UTF8.GetBytes(debtor));
        SignedBytes.Append(writer, address.ChainId);
        SignedBytes.Append(writer, address.Token.Span);
        SignedBytes.Append(writer, address.Address.Span);
        SignedBytes.Append(writer, address.Expires);
        return writer.WrittenSpan.ToArray();
    }
}
