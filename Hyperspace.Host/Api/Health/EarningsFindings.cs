using System.Globalization;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Host.Api.Health;

/// <summary>Reports earnings that buyers could withdraw before this peer claims them.</summary>
internal static class EarningsFindings
{
    /// <summary>The name of the check.</summary>
    public const string Name = "earnings";

    /// <summary>Checks the journal of a stopped peer.</summary>
    public static IReadOnlyList<Finding> CheckStopped(string dataDirectory, DateTimeOffset now)
    {
        try
        {
            return Check(PaymentHistory.ReadEarnings(dataDirectory, now), now, isRunning: false);
        }
        catch (Exception e) when (e is IOException or ArgumentException)
        {
            return [Findings.Warning(Name, $"Unclaimed earnings could not be checked. {e.GetBaseException().Message}", "Start the peer, and check again.")];
        }
    }

    /// <summary>Returns one finding for each type of problem. A finding covers all affected channels.</summary>
    public static IReadOnlyList<Finding> Check(IReadOnlyList<ChannelEarnings> channels, DateTimeOffset now, bool isRunning)
    {
        var findings = new List<Finding>();
        var seconds = (ulong)now.ToUnixTimeSeconds();
        var atRisk = channels.Where(c => c.UnclaimedMicro > 0).Where(c => !isRunning || IsAtRisk(c, seconds)).ToList();
        if (atRisk.MinBy(GetDeadline) is { } first)
        {
            var deadline = DateTimeOffset.FromUnixTimeSeconds((long)Math.Min(GetDeadline(first), seconds + first.WithdrawDelaySeconds));
            var when = deadline <= now ? "at any time" : string.Create(CultureInfo.InvariantCulture, $"from {deadline:yyyy-MM-dd HH:mm} UTC");
            var risk = first.WithdrawableAt > 0 ? "has started a withdrawal, and can complete it" : "could withdraw its part";
            var problem = $"Earnings of {Sum(atRisk, c => c.UnclaimedMicro)} are not claimed yet. A buyer {risk} {when}.";
            var remedy = first switch
            {
                _ when !isRunning => "Start the peer, and keep it running until 'hyperspace wallet balance' shows nothing to claim.",
                { Error: { } error } => error,
                { WithdrawableAt: > 0 } => "Keep the peer running until it has claimed them.",
                _ => $"The peer has not read chain {first.Terms.ChainId} recently. Check rpcUrl in chains.json.",
            };
            var isUrgent = first is { WithdrawableAt: > 0, Error: not null } || GetDeadline(first) < seconds + (first.WithdrawDelaySeconds / 2);
            findings.Add(isUrgent ? Findings.Broken(Name, problem, remedy) : Findings.Warning(Name, problem, remedy));
        }

        var refunds = channels.Where(c => c is { Phase: ChannelPhase.Closing, UnclaimedMicro: 0, HeldMicro: > 0, Error: not null }).ToList();
        if (refunds is [var stuck, ..])
        {
            findings.Add(Findings.Warning(Name, $"Deposits of {Sum(refunds, c => c.HeldMicro)} have not been refunded to buyers yet.", stuck.Error!));
        }

        var payouts = channels.Where(c => c is { PayoutDueMicro: > 0, PayoutError: not null }).ToList();
        if (payouts is [var delayed, ..])
        {
            var amount = Sum(payouts, c => c.PayoutDueMicro);
            findings.Add(Findings.Warning(Name, $"Claimed earnings of {amount} have not reached the payout address yet.", delayed.PayoutError!));
        }

        return findings;
    }

    private static bool IsAtRisk(ChannelEarnings channel, ulong nowSeconds) =>
        channel.Error is not null || channel.WithdrawableAt > 0 || nowSeconds > channel.ObservedAt + (channel.WithdrawDelaySeconds / 4);

    // A withdrawal may have started just after the last read.
    private static ulong GetDeadline(ChannelEarnings c) => c.WithdrawableAt > 0 ? c.WithdrawableAt : c.ObservedAt + c.WithdrawDelaySeconds;

    private static Amount Sum(List<ChannelEarnings> channels, Func<ChannelEarnings, ulong> micro) =>
        Amount.MicroUsdc((ulong)Math.Min(channels.Sum(c => (decimal)micro(c)), Amount.MaxMicroUnits));
}
