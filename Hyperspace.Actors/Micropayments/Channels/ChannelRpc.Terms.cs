using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Queries for this peer's payment terms and for a payer's existing balance.</content>
internal sealed partial class ChannelRpc
{
    private async Task<IMessage> TermsAsync(ChannelTermsQuery query, PayerId caller, CancellationToken cancellationToken)
    {
        bool IsRequested(PaymentTerms offered) =>
            (query.ChainId == 0 || offered.ChainId == query.ChainId) && (query.Currency.Length == 0 || offered.Currency == query.Currency);

        // Refuse before the payer deposits. A former customer can still reconcile its channels and calls.
        if (
            query.Channels is not { Requests.Count: > 0 }
            && !await acceptsNewChannels(caller, cancellationToken).ConfigureAwait(false)
            && !await HasChannelAsync(caller, null, cancellationToken).ConfigureAwait(false)
        )
        {
            return new ChannelTermsReply { RefusedCode = ErrorCodes.ChannelRefused, RefusedMessage = NothingForSale };
        }

        var offers = await AcceptedPaymentTerms.GetOffersAsync(escrows, identity.Wallet.Address, cancellationToken).ConfigureAwait(false);
        if (terms.Concat(offers).FirstOrDefault(IsRequested) is not { } found)
        {
            return new ChannelTermsReply
            {
                RefusedCode = ErrorCodes.ChannelRefused,
                RefusedMessage =
                    "This peer does not accept the requested currency on the requested chain. Omit the currency and chain to get this peer's payment terms.",
            };
        }

        var currency = Currency.Parse(found.Currency);
        var reply = new ChannelTermsReply
        {
            Terms = found,
            Binding = identity.Binding,
            Escrows = { offers.Where(IsRequested) },
        };
        if (query.Channels is { } channelsQuery)
        {
            await AddChannelsAsync(reply, channelsQuery, caller, currency, cancellationToken).ConfigureAwait(false);
        }

        reply.Credit = await AskAsync<AvailableCredit>(channels, new CreditCommands.GetAvailable(caller.Value, currency), cancellationToken)
            .ConfigureAwait(false)
            is { Value: { } room }
            ? new PeerCredit { LimitMicro = room.LimitMicro, RoomMicro = room.AvailableMicro }
            : throw ChannelListUnavailable();
        return reply;
    }

    /// <summary>
    /// Adds a payer's channels to the reply, along with the status of the calls that the payer asked about. The payer's own journal may lack this information.
    /// The status of the calls is determined first, so that the reported channel balances include their cost.
    /// </summary>
    private async Task AddChannelsAsync(
        ChannelTermsReply reply,
        ChannelsQuery channelsQuery,
        PayerId caller,
        Currency currency,
        CancellationToken cancellationToken
    )
    {
        // Only an open channel can void a request. Otherwise a delayed call could still open the channel and be charged after it was reported as unpaid.
        if (
            channelsQuery.Requests is [var first, ..]
            && ToFirstOpen(channelsQuery.Opening, first.ChannelId, caller) is { } open
            && await acceptsNewChannels(caller, cancellationToken).ConfigureAwait(false)
            && await AskAsync<PayeeChannelView>(open, cancellationToken).ConfigureAwait(false) is { Refusal.Code: not ErrorCodes.ChannelRefused } failed
        )
        {
            throw Unexpected(failed);
        }

        foreach (var request in channelsQuery.Requests.Take(ChannelLimits.MaxRequestsQueried))
        {
            if (await FindStatusAsync(request, caller, cancellationToken).ConfigureAwait(false) is not { Value: { } standing })
            {
                // The payer queries the remaining requests individually and receives the refusal then.
                break;
            }

            reply.Requests.Add(standing);
        }

        if (
            await AskAsync<ChannelsOfPayer>(channels, new ChannelListCommands.GetByPayer(caller.Value, currency), cancellationToken).ConfigureAwait(false)
            is not { Value: { } payerChannels }
        )
        {
            throw ChannelListUnavailable();
        }

        var closed = channelsQuery.Closed.Where(id => id.Length == ChannelIds.Size).Select(id => ChannelIds.ToId(id.Span)).ToHashSet();
        foreach (var id in payerChannels.ChannelIds.Where(id => !closed.Contains(id)).Take(ChannelLimits.MaxChannelsReported))
        {
            if (await AskAsync<PayeeChannelView>(new PayeeChannelCommands.Get(id, null), cancellationToken).ConfigureAwait(false) is { Value: { } view })
            {
                reply.Channels.Add(await GetProvenChannelAsync(view, cancellationToken).ConfigureAwait(false));
            }
        }
    }

    /// <summary>Returns a channel's terms and status, including the payer's highest voucher as proof of the amount paid.</summary>
    private async Task<ProvenChannel> GetProvenChannelAsync(PayeeChannelView view, CancellationToken cancellationToken)
    {
        var standing = ToStanding(view);
        var highest = (
            await AskAsync<HighestVoucher>(new PayeeChannelCommands.GetHighestVoucher(view.ChannelId), cancellationToken).ConfigureAwait(false)
        ).Value;
        standing.Highest = highest?.Voucher;
        return new ProvenChannel { Terms = highest?.Terms, Standing = standing };
    }

    private async Task<bool> HasChannelAsync(PayerId caller, ChannelId? id, CancellationToken cancellationToken)
    {
        foreach (var currency in terms.Select(offered => Currency.Parse(offered.Currency)).Distinct())
        {
            var known = await AskAsync<ChannelsOfPayer>(channels, new ChannelListCommands.GetByPayer(caller.Value, currency), cancellationToken)
                .ConfigureAwait(false);
            if ((known.Value ?? throw ChannelListUnavailable()).ChannelIds.Any(channel => id is null || channel == id))
            {
                return true;
            }
        }

        return false;
    }

    private static RpcException ChannelListUnavailable() =>
        new(RpcStatus.Unavailable, "This peer's service for tracking payment channels did not respond. Try again.");
}
