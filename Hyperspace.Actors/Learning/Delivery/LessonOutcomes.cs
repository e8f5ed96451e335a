using Hyperspace.Actors.Learning.Delivery.Retrieval;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>
/// Records and reads the observations about lessons. Errors stay on this peer, and counts go to the lesson's circle. An ID that names no lesson in the
/// session's scope is ignored. This type is thread-safe.
/// </summary>
public sealed class LessonOutcomes
{
    private const string Total = "total";
    private const int MaxCandidates = 10;

    // Other lessons are measured when their error occurs.
    private const int MaxMeasuredPerSession = 16;

    private readonly OutcomeLog _log;
    private readonly UsageLog _usage;
    private readonly LessonCatalog _catalog;
    private readonly IPeerDirectory _directory;
    private readonly RecallSearch _search;
    private readonly ErrorLog _errors;

    internal LessonOutcomes(OutcomeLog log, UsageLog usage, LessonCatalog catalog, IPeerDirectory directory, RecallSearch search, ErrorLog errors)
    {
        _log = log;
        _usage = usage;
        _catalog = catalog;
        _directory = directory;
        _search = search;
        _errors = errors;
    }

    /// <summary>Returns an outcome of a lesson. Its audience is the lesson's circle, or else private.</summary>
    public static Outcome Create(LessonEntry entry, OutcomeResult result, ProjectScope scope) =>
        new(OutcomeKind.Lesson, entry.Id, result, GetAudience(entry, scope));

    /// <summary>Records that an agent received a lesson.</summary>
    public void RecordDelivery(string id, ProjectScope scope, int tokens)
    {
        if (Find(id, scope) is { } entry)
        {
            _usage.Record(OutcomeKind.Lesson, entry.Id, GetAudience(entry, scope), tokens);
        }
    }

    /// <summary>Records that a run without a session received lessons.</summary>
    public void RecordOpening(IReadOnlyList<SelectedLesson> lessons, ProjectScope scope)
    {
        if (lessons.Where(lesson => lesson.IsFromFeedback).ToList() is [var first, ..] conventions)
        {
            _usage.Record(OutcomeKind.Conventions, Total, GetAudience(first.Entry, scope), conventions.Sum(lesson => lesson.LineTokens), conventions.Count);
        }

        foreach (var lesson in lessons.Where(lesson => !lesson.IsFromFeedback))
        {
            _usage.Record(OutcomeKind.Lesson, lesson.Entry.Id, GetAudience(lesson.Entry, scope), lesson.Tokens);
        }
    }

    /// <summary>Records the tokens of a reflection's request.</summary>
    public void RecordReflection(Audience audience, int tokens) => _usage.Record(OutcomeKind.Reflection, Total, audience, tokens);

    /// <summary>
    /// Records that a lesson denied an action, or that the agent then changed or repeated it. A repeat replaces a change in the same session.
    /// </summary>
    public void RecordAction(string id, ObservedSession session, OutcomeResult result)
    {
        if (Find(id, session.Scope) is not { } entry)
        {
            return;
        }

        _log.Record(
            Create(entry, result, session.Scope) with
            {
                Occasion = result == OutcomeResult.Denied ? null : session.Id,
                Precedence = result == OutcomeResult.Repeated ? 2 : 1,
            }
        );
    }

    /// <summary>Records a tool call's error, if it has one. Call this method before delivering the lessons about that error.</summary>
    public async Task RecordCallAsync(ObservedSession session, ErrorSignature? error, CancellationToken cancellationToken)
    {
        if (error is null)
        {
            return;
        }

        _errors.Add(error, session);
        await _catalog.WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        foreach (var entry in FindQuoting(error, session.Scope))
        {
            Measure(entry, session.Scope);
        }
    }

    /// <summary>Decides whether to ask for a lesson about an error: once, from its second session on, and only if no lesson quotes it.</summary>
    /// <param name="error">The error.</param>
    /// <param name="session">The session that has got past the error.</param>
    /// <param name="sessions">The number of the project's sessions that met the error.</param>
    public bool TryRequestLesson(ErrorSignature error, ObservedSession session, out int sessions)
    {
        sessions = _errors.CountSessions(error, session);
        if (sessions <= 1 || HasLesson(error, session.Scope))
        {
            return false;
        }

        return _errors.TryMarkRequested(error, session);
    }

    /// <summary>Returns whether a scope's agents receive a lesson that quotes an error. A generated lesson may describe it without a remedy.</summary>
    public bool HasLesson(ErrorSignature error, ProjectScope scope) => FindQuoting(error, scope).Any(entry => !entry.Lesson.IsGenerated);

    /// <summary>Returns the first line of an output that a lesson holds word for word, or null if there is none.</summary>
    public async Task<string?> FindKnownLineAsync(IReadOnlyList<string> lines, ProjectScope scope, CancellationToken cancellationToken)
    {
        await _catalog.WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return lines.FirstOrDefault(line => FindSimilar(line, scope).Any(entry => LessonQuotes.From(entry.Text).Holds(line)));
    }

    /// <summary>Measures the lessons about the most frequent errors of a session's project, so that a new lesson has its rank before it is delivered.</summary>
    public async Task MeasureRecurringAsync(ObservedSession session, CancellationToken cancellationToken)
    {
        await _catalog.WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        var recurring = _errors
            .List(session.Scope)
            .Where(error => error.Occurrences.Count > 1 && error.Group == session.Group)
            .OrderByDescending(error => error.Occurrences.Count)
            .Take(MaxMeasuredPerSession);
        foreach (var entry in recurring.SelectMany(error => FindQuoting(error.Signature, session.Scope)))
        {
            Measure(entry, session.Scope);
        }
    }

    /// <summary>Returns the counts of a lesson that a scope may see.</summary>
    public IEnumerable<DailyOutcomes> GetCounts(LessonEntry entry, ProjectScope scope)
    {
        var audiences = entry.Lesson.GetAudiences();
        var observed = _log.Find(OutcomeKind.Lesson, entry.Id).Where(history => IsVisible(history.Audience)).SelectMany(history => history.Days);
        return observed.Append(_usage.GetTotal(OutcomeKind.Lesson, entry.Id, IsVisible));

        bool IsVisible(Audience audience) => scope.Includes(audience) && OutcomeEvidence.Counts(audience, audiences);
    }

    private static Audience GetAudience(LessonEntry entry, ProjectScope scope) =>
        entry.Lesson.GetAudiences().Find(audience => audience.CircleId is not null) ?? scope.Private;

    private static bool Quotes(LessonEntry entry, ErrorSignature error) =>
        entry.Lesson.AppliesWhen.Prepend(entry.Text).Any(text => LessonQuotes.From(text).Quotes(error.Text));

    /// <summary>Updates the number of sessions that met an error which a lesson quotes.</summary>
    private void Measure(LessonEntry entry, ProjectScope scope)
    {
        // An unrestricted scope would count one circle's sessions for another circle.
        var own = scope with { Kind = ScopeKind.Bound };
        var audience = GetAudience(entry, scope);
        var quoted = _errors.List(own).Where(error => Quotes(entry, error.Signature));
        var sessions = quoted.SelectMany(error => error.Occurrences).DistinctBy(occurrence => occurrence.Session).Count();
        if (own.Includes(audience) && sessions > 0)
        {
            _log.Update(OutcomeKind.Lesson, entry.Id, audience, known => known.WithRecurrences(sessions));
        }
    }

    private LessonEntry? Find(string id, ProjectScope scope)
    {
        if (_catalog.Find(id) is not [LessonEntry found])
        {
            return null;
        }

        return found.In(scope, _directory, _catalog) as LessonEntry;
    }

    private IEnumerable<LessonEntry> FindQuoting(ErrorSignature error, ProjectScope scope) =>
        FindSimilar(error.Text, scope).Where(entry => Quotes(entry, error));

    private IEnumerable<LessonEntry> FindSimilar(string line, ProjectScope scope) =>
        _search
            .FindSimilar(line, entry => entry.In(scope, _directory, _catalog) is LessonEntry { Lesson.IsDelivered: true }, MaxCandidates)
            .Select(entry => entry.In(scope, _directory, _catalog))
            .OfType<LessonEntry>();
}
