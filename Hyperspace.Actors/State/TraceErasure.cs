using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.State;

/// <summary>Erases text in a session's memory. The reply is <see cref="Akka.Done"/>, once no write with that text is in flight.</summary>
/// <param name="SessionId">The session.</param>
/// <param name="Steps">The <see cref="TraceErasure.GetKeys">keys</see> of the steps, which can belong to the session's accounts.</param>
/// <param name="IncludesContext">Whether to also erase the session's context and result.</param>
internal sealed record EraseSteps(SessionId SessionId, long[] Steps, bool IncludesContext) : ISessionMessage, IInternalMessage;

/// <summary>Removes text from a session's state and from its events. Amounts, receipts and idempotency keys stay, so a retry is not charged again.</summary>
internal sealed class TraceErasure(EraseSteps command)
{
    /// <summary>The JSON that replaces a session's context or result.</summary>
    public const string ErasedJson = $"\"{TraceContent.Erased}\"";

    private readonly HashSet<long> _keys = [.. command.Steps];

    // The event of a refund follows that of its step, and names only the reservation.
    private readonly HashSet<string> _reservations = [];

    /// <summary>Returns the numbers that identify a step before and after its trace has dropped the input. An event does not store the step's index.</summary>
    public static long[] GetKeys(TraceStep step) => [GetKey(step), GetKey(step with { Input = null })];

    /// <summary>Returns the step that an event adds or corrects, or null, and its reservation if the event names one.</summary>
    public static (TraceStep? Step, string? ReservationId) FindStep(ISessionEvent evt) =>
        evt switch
        {
            SessionEvents.Committed committed => (committed.Step, committed.ReservationId),
            SessionEvents.Released released => (released.Step, released.ReservationId),
            SessionEvents.Restored restored => (restored.Step, null),
            SessionEvents.TaskRefused refused => (refused.Step, null),
            _ => default,
        };

    /// <summary>Returns a snapshot or an event without the text. Pass events in their order.</summary>
    public object Apply(object stored) =>
        stored switch
        {
            SessionState snapshot => Apply(snapshot),
            SessionEvents.Begun begun when command.IncludesContext => begun with { Context = EraseJson(begun.Context) },
            SessionEvents.Ended ended when command.IncludesContext => ended with { Result = EraseJson(ended.Result) },
            _ => EraseStep((ISessionEvent)stored),
        };

    /// <summary>Returns a session without the text.</summary>
    public SessionState Apply(SessionState session)
    {
        var accounts = session.Accounts.Select(account => KeyValuePair.Create(account.Key, EraseTrace(account.Value)));
        return EraseTrace(session) with
        {
            Begun = (SessionEvents.Begun)Apply(session.Begun),
            Ended = session.Ended is null ? null : (SessionEvents.Ended)Apply(session.Ended),
            Accounts = session.Accounts.SetItems(accounts),
        };
    }

    private static long GetKey(TraceStep step)
    {
        var input = TraceText.GetByteCount(step.Input) == 0 ? "" : step.Input;
        return BinaryPrimitives.ReadInt64BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes($"{step.Name}\0{step.StartedAt.UtcTicks}\0{input}")));
    }

    private static string? EraseJson(string? json) => json is null ? null : ErasedJson;

    private static KeptAnswer? Erase(KeptAnswer? answer) => answer is null ? null : SessionState.ToReceiptOnly(answer);

    private static TraceStep Erase(TraceStep step) =>
        step with
        {
            Input = step.Input is null ? null : TraceContent.Erased,
            Output = EraseOutput(step.Output),
            Error = step.Error is null or TraceStep.TaskCanceled ? step.Error : ErrorText.Format(ErrorText.GetKnownCode(step.Error), TraceContent.Erased),
        };

    // The line that names a recovered result decides whether a replay keeps the step's account.
    private static string? EraseOutput(string? output) =>
        output switch
        {
            null => null,
            _ when output.StartsWith(TraceStep.RecoveredPrefix, StringComparison.Ordinal) => output.Split('\n')[0],
            _ => TraceContent.Erased,
        };

    private bool Includes(TraceStep step) => _keys.Contains(GetKey(step));

    private ISessionEvent EraseStep(ISessionEvent evt)
    {
        switch (evt)
        {
            case SessionEvents.InAccount inner:
                return inner with { Event = EraseStep(inner.Event) };
            case SessionEvents.Committed committed when Includes(committed.Step):
                _reservations.Add(committed.ReservationId);
                return committed with { Step = Erase(committed.Step), Answer = Erase(committed.Answer) };
            case SessionEvents.Refunded refunded when _reservations.Contains(refunded.ReservationId):
                return refunded with { Output = EraseOutput(refunded.Output) };
            case SessionEvents.Released released when Includes(released.Step):
                return released with { Step = Erase(released.Step) };
            case SessionEvents.Restored restored when Includes(restored.Step):
                return restored with { Step = Erase(restored.Step), Answer = SessionState.ToReceiptOnly(restored.Answer) };
            case SessionEvents.TaskRefused refused when Includes(refused.Step):
                return refused with { Step = Erase(refused.Step) };
            default:
                return evt;
        }
    }

    private SessionState EraseTrace(SessionState session)
    {
        var steps = session.Trace.Unsettled.Values.Concat(session.Trace.Steps).Where(Includes).ToDictionary(step => step.Index);
        var operations = session.IdempotentOperations.Values.Select(known =>
            known.Step is { } index && steps.ContainsKey(index) ? known with { Answer = Erase(known.Answer) } : known
        );
        var failedTasks = steps.Values.Where(step => step is { Kind: StepKinds.Task, Ok: false } && !session.IsReplaced(step.Name));
        var erased = session with
        {
            Trace = session.Trace.ReplaceText(steps.Values.Select(Erase)),
            FinishedTasks = failedTasks.Aggregate(session.FinishedTasks, (tally, task) => tally.EraseReason(task)),
        };
        return steps.Count == 0 ? session : erased.WithIdempotentOperations([.. operations]);
    }
}
