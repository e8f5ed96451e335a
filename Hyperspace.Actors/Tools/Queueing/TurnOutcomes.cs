using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>The outcome of a turn.</summary>
internal enum TurnOutcome
{
    /// <summary>The work was canceled or lost, or this peer refused it, which says nothing about the provider.</summary>
    Unused,

    /// <summary>The work ran and succeeded.</summary>
    Served,

    /// <summary>The work ran and failed.</summary>
    Failed,

    /// <summary>The work ran, and the provider rejected its input.</summary>
    Rejected,

    /// <summary>The work did not run, because the provider had no slot.</summary>
    Busy,

    /// <summary>The work did not run, because the provider or its server was stopped or unreachable.</summary>
    Absent,

    /// <summary>The work did not run, because the provider's offer has changed.</summary>
    Outdated,

    /// <summary>The work did not run, because the provider's bridge is broken.</summary>
    Broken,

    /// <summary>The work did not run, because the provider does not accept this peer's payment.</summary>
    Declined,

    /// <summary>The work did not run, because the provider's server returned status 429 for longer than the work could wait.</summary>
    Limited,
}

/// <summary>
/// Classifies the responses of providers, for calls, fallbacks, steps and model requests alike. Work that did not run goes to the next provider or waits.
/// A call whose outcome is unknown never reaches a second tool.
/// </summary>
public static class TurnOutcomes
{
    /// <summary>Returns whether a refusal's code means that its provider cannot run the work now, although another might.</summary>
    public static bool IsUnavailable(string? code) => OfRefusal(code) != TurnOutcome.Unused;

    /// <summary>
    /// Translates the code with which a provider refused a file or a payment. A provider that cannot write is absent for now. <c>JOURNAL_FAILED</c> would
    /// instead blame the caller's storage, and leave the outcome unknown.
    /// </summary>
    internal static string ToCallerCode(string code) => code == ErrorCodes.JournalFailed ? ErrorCodes.PeerUnreachable : code;

    /// <summary>Returns the meaning of the code with which work was refused before it ran.</summary>
    internal static TurnOutcome OfRefusal(string? code) =>
        code switch
        {
            ErrorCodes.RateLimited or ErrorCodes.PaymentPending => TurnOutcome.Busy,
            ErrorCodes.PeerUnreachable or ErrorCodes.BridgeStarting => TurnOutcome.Absent,
            ErrorCodes.PriceChanged or ErrorCodes.PaymentRequired or ErrorCodes.PaymentInsufficient or ErrorCodes.ToolNotFound => TurnOutcome.Outdated,
            ErrorCodes.BridgeFailed => TurnOutcome.Broken,
            ErrorCodes.StrangerQuotaExceeded or ErrorCodes.ChannelRefused or ErrorCodes.PaymentOverDeposit => TurnOutcome.Declined,
            ErrorCodes.BackendLimited => TurnOutcome.Limited,
            _ => TurnOutcome.Unused,
        };

    /// <summary>Returns the outcome of a refusal after which the same request waits and is sent again, or null for any other.</summary>
    internal static TurnOutcome? OfDeferral(string? code) => OfRefusal(code) is (TurnOutcome.Busy or TurnOutcome.Absent) and var outcome ? outcome : null;

    /// <summary>Returns the outcome of a call that its provider accepted.</summary>
    internal static TurnOutcome OfResult(InvocationResult result) =>
        result switch
        {
            { IsLost: true } => TurnOutcome.Unused,
            { Cost.IsZero: true, Error: { } error } when ErrorText.HasCode(error, ErrorCodes.BackendLimited) => TurnOutcome.Limited,
            { Cost.IsZero: true, Error: { } error } when ErrorText.Parse(error) == RateLimitedRun.Drained => TurnOutcome.Absent,
            _ => OfRun(result.Ok, result.IsRejected),
        };

    /// <summary>Returns the outcome of work that ran.</summary>
    internal static TurnOutcome OfRun(bool ok, bool isRejected) =>
        (ok, isRejected) switch
        {
            (true, _) => TurnOutcome.Served,
            (_, true) => TurnOutcome.Rejected,
            _ => TurnOutcome.Failed,
        };
}
