using System.Runtime.CompilerServices;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>An error in one project.</summary>
/// <param name="Signature">The error.</param>
/// <param name="Group">The key of the project's sessions.</param>
/// <param name="Occurrences">The first occurrence in each session, oldest first.</param>
public sealed record ObservedError(ErrorSignature Signature, string Group, IReadOnlyList<ObservedEvent> Occurrences);

/// <summary>Records the errors that each project's sessions met. Nothing leaves this peer. This type is thread-safe.</summary>
public sealed class ErrorLog(OutcomeLog log, TimeProvider time)
{
    private readonly ConditionalWeakTable<OutcomeHistory, ObservedError> _errors = [];

    /// <summary>Returns the errors that a scope may see.</summary>
    public IEnumerable<ObservedError> List(ProjectScope scope) =>
        from history in log.List(OutcomeKind.Failure)
        where history.Wire.Events.Count > 0 && scope.Includes(history.Audience)
        select _errors.GetValue(history, Read);

    /// <summary>Returns the number of sessions in a session's project that met an error.</summary>
    internal int CountSessions(ErrorSignature error, ObservedSession session) =>
        log.Find(OutcomeKind.Failure, session.Group + error.Text)
            .Where(history => session.Scope.Includes(history.Audience))
            .SelectMany(history => history.Wire.Events)
            .DistinctBy(occurrence => occurrence.Session)
            .Count();

    /// <summary>Counts an error, once per session.</summary>
    internal void Add(ErrorSignature error, ObservedSession session) =>
        log.Update(OutcomeKind.Failure, session.Group + error.Text, session.Scope.Private, known =>
        {
            if (known.Wire.Events.Any(occurrence => occurrence.Session == session.Id))
            {
                return known;
            }

            var added = new ObservedEvent { TimeMs = time.GetUtcNow().ToUnixTimeMilliseconds(), Session = session.Id };
            return known.With(known.Wire.Events.Append(added).TakeLast(RecordLimits.MaxObservedSessions));
        });

    /// <summary>Records that an agent is asked for a lesson about an error. Returns false if an agent in the project was asked before.</summary>
    internal bool TryMarkRequested(ErrorSignature error, ObservedSession session)
    {
        var request = new Outcome(OutcomeKind.Failure, session.Group + error.Text, OutcomeResult.Used, session.Scope.Private);
        return log.Update(request.Kind, request.Subject, request.Audience, known =>
        {
            var wasRequested = known.Count(request.Result) > 0;
            return wasRequested ? known : known.With(request, log.Today);
        });
    }

    private static ObservedError Read(OutcomeHistory history)
    {
        var group = history.Subject[..ObservedSession.GroupLength];
        var signature = new ErrorSignature(history.Subject[ObservedSession.GroupLength..]);
        return new ObservedError(signature, group, history.Wire.Events);
    }
}
