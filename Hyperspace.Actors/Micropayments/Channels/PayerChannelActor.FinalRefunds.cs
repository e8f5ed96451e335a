using System.Collections.Immutable;
using Akka.Actor;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <content>Claims a channel's awaited refunds before each attempt to close it, because a payee refunds nothing on a closed channel.</content>
internal sealed partial class PayerChannelActor
{
    private int _postponedCloses;

    /// <summary>Queries the payee once for each pending refund before a channel is closed. A call that is still running does not delay the close.</summary>
    private void ClaimRefunds(RefundClaim claim)
    {
        var due = State.AwaitedRefunds.Keys.Where(id => !claim.Queried.Contains(id) && claim.Terms.Equals(State.GetTerms(id))).ToList();
        if (due.Count == 0)
        {
            Commit(null, claim.Close, _ => { });
            return;
        }

        claim = claim with { Queried = claim.Queried.Union(due) };
        var queries = _isReconciled
            ? Task.WhenAll(due.Select(id => QueryPayeeAsync(State.Payee, State.CreateStatusQuery(claim.Terms, id), null)))
            : Task.FromResult<RequestStatus[]>([]);
        queries.PipeTo(Self, success: statuses => new RefundsQueried(claim, statuses), failure: _ => new RefundsQueried(claim, []));
    }

    private void OnRefundsQueried(RefundsQueried queried)
    {
        foreach (var status in queried.Statuses.Where(status => status.PayeeStanding is not null))
        {
            OnStatus(status);
        }

        // A payee that is just restarting could fail a query and then accept the close.
        var hasFailed = queried.Statuses.Length == 0 || queried.Statuses.Any(status => status.PayeeStanding is null);
        if (hasFailed && _postponedCloses < ChannelLimits.MaxPostponedCloses)
        {
            _postponedCloses++;
            queried.Claim.Fail(new CloseReplied(null, "The payee did not respond to a query for a pending refund."));
            return;
        }

        _postponedCloses = hasFailed ? _postponedCloses : 0;

        // A response can reveal further refunds that the payer missed.
        ClaimRefunds(queried.Claim);
    }

    /// <summary>The refund queries of one attempt to close a channel.</summary>
    /// <param name="Terms">The channel's terms.</param>
    /// <param name="Close">Sends the final voucher.</param>
    /// <param name="Fail">Ends the attempt without sending the final voucher.</param>
    private sealed record RefundClaim(ChannelTerms Terms, Action Close, Action<CloseReplied> Fail)
    {
        public ImmutableHashSet<string> Queried { get; init; } = [];
    }

    private sealed record RefundsQueried(RefundClaim Claim, RequestStatus[] Statuses) : INotInfluenceReceiveTimeout;
}
