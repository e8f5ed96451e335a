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
        var asksAboutCalls = query.Channels is { Requests.Count: > 0 };
        if (!asksAboutCalls)
        {
            var isServed = await ServesPayerAsync(caller, id: null, cancellationToken).ConfigureAwait(false);
            if (!isServed)
            {
                return new ChannelTermsReply { RefusedCode = ErrorCodes.ChannelRefused, RefusedMessage = NothingForSale };
            }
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

        var available = await AskAsync<AvailableCredit>(channels, new CreditCommands.GetAvailable(caller.Value, currency), cancellationToken)
            .ConfigureAwait(false);
        var credit = available.Value ?? throw ChannelListUnavailable();
        reply.Credit = new PeerCredit { LimitMicro = credit.LimitMicro, RoomMicro = credit.AvailableMicro };
        return reply;
    }

    /// <summary>Returns whether a payer may open new channels, or already has the given channel. With a null ID, any channel counts.</summary>
    private async Task<bool> ServesPayerAsync(PayerId caller, ChannelId? id, CancellationToken cancellationToken)
    {
        if (await acceptsNewChannels(caller, cancellationToken).ConfigureAwait(false))
        {
            return true;
        }

        return await HasChannelAsync(caller, id, cancellationToken).ConfigureAwait(false);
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
        if (channelsQuery.Requests is [var first, ..] && ToFirstOpen(channelsQuery.Opening, first.ChannelId, caller) is { } open)
        {
            var mayOpen = await acceptsNewChannels(caller, cancellationToken).ConfigureAwait(false);
            if (mayOpen)
            {
                var opened = await AskAsync<PayeeChannelView>(open, cancellationToken).ConfigureAwait(false);
                if (opened is { Refusal.Code: not ErrorCodes.ChannelRefused })
                {
                    throw Unexpected(opened);
                }
            }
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

        await ReconcileAsync(reply, channelsQuery, caller, currency, cancellationToken).ConfigureAwait(false);
        var listed = await ListChannelsAsync(caller, currency, cancellationToken).ConfigureAwait(false);
        var closed = channelsQuery.Closed.Where(id => id.Length == ChannelIds.Size).Select(id => ChannelIds.ToId(id.Span)).ToHashSet();
        foreach (var id in listed.Where(id => !closed.Contains(id)).Take(ChannelLimits.MaxChannelsReported))
        {
            if (await AskAsync<PayeeChannelView>(new PayeeChannelCommands.Get(id, null), cancellationToken).ConfigureAwait(false) is { Value: { } view })
            {
                reply.Channels.Add(await GetProvenChannelAsync(view, cancellationToken).ConfigureAwait(false));
            }
        }
    }

    /// <summary>Recovers what this peer lacks of a payer's statements, and reports the remaining differences to the channel list.</summary>
    private async Task ReconcileAsync(ChannelTermsReply reply, ChannelsQuery query, PayerId caller, Currency currency, CancellationToken cancellationToken)
    {
        var listed = await ListChannelsAsync(caller, currency, cancellationToken).ConfigureAwait(false);
        var differences = new List<LedgerDifference>();
        foreach (var statement in query.Statements.Take(ChannelLimits.MaxStatements))
        {
            if (
                statement is not { Opening.Terms: { } stated, Spent: { } spent }
                || !ChannelIds.AreWellFormed(stated)
                || !VoucherVerifier.IsSigned(stated, spent)
            )
            {
                throw new RpcException(RpcStatus.InvalidArgument, "A statement requires the channel's terms and a signed voucher for that channel.");
            }

            var id = ParseChannelId(spent.ChannelId);
            var standing = await GetStandingAsync(id, caller, cancellationToken).ConfigureAwait(false);

            // The list keeps the debt of a closed channel whose journal has expired.
            if (!standing.Known && statement.Closed && listed.Contains(id))
            {
                continue;
            }

            await RecoverAsync(statement, standing, caller, cancellationToken).ConfigureAwait(false);
            standing = await GetStandingAsync(id, caller, cancellationToken).ConfigureAwait(false);
            if (statement.IsAheadOf(standing))
            {
                differences.Add(statement.ToDifference(standing, caller.Value, currency, isPayer: false));
            }
            else if (statement.Closed && standing.Open)
            {
                await CloseAsync(new CloseChannel { Voucher = spent }, caller, cancellationToken).ConfigureAwait(false);
            }

            // An opening can cost a request to a chain's node, so a refusal ends the query's openings.
            if (!standing.Known)
            {
                break;
            }
        }

        var report = new ChannelListActor.PayerStated(caller.Value, currency, differences, query.HasPaidMicro ? query.PaidMicro : null);
        if (await AskAsync<ChannelListActor.ExternalTotal>(channels, report, cancellationToken).ConfigureAwait(false) is { Value.ReceivedMicro: { } received })
        {
            reply.PaidMicro = received;
        }
    }

    // A lost opening or top-up is decided like a new one, so a statement obtains no credit that its payer could not request.
    private async Task RecoverAsync(ChannelStatement statement, ChannelStanding standing, PayerId caller, CancellationToken cancellationToken)
    {
        var id = ParseChannelId(statement.Spent.ChannelId);
        if (!standing.Known || (statement.Opening.Funded && !standing.OnChain))
        {
            await OpenAsync(statement.Opening, caller, cancellationToken).ConfigureAwait(false);
        }

        if (statement.DepositMicro > standing.DepositMicro && (standing.Open || !standing.Known))
        {
            var topUp = new TopUpChannel { ChannelId = statement.Spent.ChannelId, DepositMicro = statement.DepositMicro };
            await TopUpAsync(topUp, caller, cancellationToken).ConfigureAwait(false);
        }

        await RecoverAsync(new(id, caller, statement.Spent, statement.CallRefundsMicro), cancellationToken).ConfigureAwait(false);
    }

    // The payer repeats a request that fails. Other refusals leave a difference, which both peers report.
    private async Task RecoverAsync(PayeeChannelCommands.Reconcile statement, CancellationToken cancellationToken)
    {
        var reply = await AskAsync<PayeeChannelView>(statement, cancellationToken).ConfigureAwait(false);
        if (reply.Refusal?.Code is ErrorCodes.JournalFailed or ErrorCodes.Timeout)
        {
            throw Unexpected(reply);
        }
    }

    private Task<ChannelStanding> GetStandingAsync(ChannelId id, PayerId caller, CancellationToken cancellationToken) =>
        StatusAsync(new ChannelQuery { ChannelId = ByteString.CopyFrom(ChannelIds.ToBytes(id)) }, caller, cancellationToken);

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
            var listed = await ListChannelsAsync(caller, currency, cancellationToken).ConfigureAwait(false);
            if (listed.Any(channel => id is null || channel == id))
            {
                return true;
            }
        }

        return false;
    }

    private async Task<IReadOnlyList<ChannelId>> ListChannelsAsync(PayerId caller, Currency currency, CancellationToken cancellationToken)
    {
        var known = await AskAsync<ChannelsOfPayer>(channels, new ChannelListCommands.GetByPayer(caller.Value, currency), cancellationToken)
            .ConfigureAwait(false);
        return known.Value?.ChannelIds ?? throw ChannelListUnavailable();
    }

    private static RpcException ChannelListUnavailable() =>
        new(RpcStatus.Unavailable, "This peer's service for tracking payment channels did not respond. Try again.");
}
