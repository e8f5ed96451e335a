using System.Runtime.InteropServices;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>
/// Computes lessons from their reports, votes, corrections and outcomes. A change costs work only for the lessons that it names, and the result does not
/// depend on the order of the changes, except for disputed authorship. This type does no I/O and is not thread-safe.
/// </summary>
/// <param name="self">This peer's ID.</param>
/// <param name="directory">The user's circles and trust settings.</param>
internal sealed class LessonState(string self, IPeerDirectory directory)
{
    private const string ReplacesKey = "replaces/";
    private const string TextKey = "text/";
    private const string FeedbackKey = "feedback/";
    private const string ErrorsKey = "errors/";
    private const string CauseKey = "cause/";

    private readonly Dictionary<string, SignedLesson> _records = [];
    private readonly Dictionary<string, List<SignedLesson>> _byKey = [];
    private readonly HashSet<SignedLesson> _obsolete = new(ReferenceEqualityComparer.Instance);
    private IReadOnlyDictionary<string, CirclePolicy> _policies = new Dictionary<string, CirclePolicy>();
    private readonly Dictionary<string, PlaybookRecord> _playbookRecords = [];
    private HashSet<string> _changed = [];
    private HashSet<string> _stalePlaybooks = [];
    private Dictionary<string, IReadOnlyList<OutcomeHistory>> _outcomes = [];
    private DateOnly _today;

    /// <summary>This peer's ID.</summary>
    public string Self => self;

    /// <summary>This peer's shared reports that the user has corrected, or retracted on a linked device, as of the last <see cref="TakeChanges"/>.</summary>
    public IReadOnlyCollection<SignedLesson> Obsolete => _obsolete;

    /// <summary>The public playbooks to which the user subscribes. The list is never modified, so any thread may read it.</summary>
    public IReadOnlyList<PublishedPlaybook> Subscriptions { get; private set; } = [];

    /// <summary>Replaces the subscriptions.</summary>
    public void SetSubscriptions(IReadOnlyList<PublishedPlaybook> subscriptions)
    {
        Subscriptions = subscriptions;
        SetPolicies(_policies);
    }

    /// <summary>Returns whether a lesson's reports hold it for a person. An approval is a report without a reason.</summary>
    public static bool IsHeld(List<SignedLesson> reports) => reports.TrueForAll(report => report.HeldReason is not null);

    /// <summary>Adds a check, a holdout's counts or a decision about a playbook. Any other record is ignored.</summary>
    public void AddPlaybookRecord(SignedEnvelope envelope)
    {
        if (PlaybookRecord.Read(envelope) is { } record)
        {
            _playbookRecords[envelope.Id] = record;
            _stalePlaybooks.Add(record.Key.TaskType);
        }
    }

    /// <summary>Adds a record.</summary>
    public void Add(SignedLesson record)
    {
        Remove(record.Id);
        _records[record.Id] = record;
        foreach (var key in GetKeys(record))
        {
            ref var records = ref CollectionsMarshal.GetValueRefOrAddDefault(_byKey, key, out _);
            records ??= new(capacity: 1);
            records.Add(record);
        }

        Touch(record.LessonId);
    }

    /// <summary>Removes a record by its envelope's ID, if it is present.</summary>
    public void Remove(string id)
    {
        _stalePlaybooks.UnionWith(_playbookRecords.Remove(id, out var removed) ? [removed.Key.TaskType] : []);
        if (!_records.Remove(id, out var record))
        {
            return;
        }

        Touch(record.LessonId);
        _obsolete.Remove(record);
        foreach (var key in GetKeys(record))
        {
            var records = _byKey[key];
            records.Remove(record);
            if (records.Count == 0)
            {
                _byKey.Remove(key);
            }
        }
    }

    /// <summary>Sets the observed outcomes by lesson ID, and the day on which they are weighed. A lesson whose list is the same object is unchanged.</summary>
    public void SetOutcomes(Dictionary<string, IReadOnlyList<OutcomeHistory>> outcomes, DateOnly today)
    {
        var isNewDay = today != _today;
        _changed.UnionWith(outcomes.Keys.Concat(_outcomes.Keys).Where(id => isNewDay || outcomes.GetValueOrDefault(id) != _outcomes.GetValueOrDefault(id)));
        _outcomes = outcomes;
        _today = today;
    }

    /// <summary>Sets the policies by circle ID. Also call this method after the directory has changed.</summary>
    public void SetPolicies(IReadOnlyDictionary<string, CirclePolicy> policies)
    {
        var pending = _records.Values.Where(AwaitsReview).Select(record => record.Id).ToHashSet();
        _policies = policies;
        _stalePlaybooks.UnionWith(_playbookRecords.Values.Select(record => record.Key.TaskType));
        _changed.UnionWith(_outcomes.Keys);
        foreach (var record in _records.Values)
        {
            // Most lessons have one plain report, on which the record store has already decided.
            var isPlain = record is { Lesson: { Replaces.Count: 0, Causes.Count: 0 }, Audience.IsPublic: false } && Get(record.LessonId).Count == 1;
            if (!isPlain || IsAboutFeedback(record) || AwaitsReview(record) != pending.Contains(record.Id))
            {
                Touch(record.LessonId);
            }
        }
    }

    /// <summary>Returns the task types whose sources may have changed since the last call. Call it after <see cref="TakeChanges"/>.</summary>
    public IReadOnlyCollection<string> TakeStalePlaybooks() => Interlocked.Exchange(ref _stalePlaybooks, []);

    /// <summary>Returns a task type's records for each present circle, and for each other owner that has any.</summary>
    public List<PlaybookSource> GetSources(string taskType)
    {
        var records = _playbookRecords.Values.Where(record => record.Key.TaskType == taskType).ToLookup(record => record.Key);
        var circles = _policies.Where(policy => policy.Value.Authors is not null).Select(policy => new PlaybookKey(taskType, Audience.PrivateTo(policy.Key)));
        var keys = circles.Union(records.Select(own => own.Key)).Union(Get(FeedbackKey + taskType).Select(GetPlaybookKey));
        return [.. keys.Select(key => new PlaybookSource(key, circles.Contains(key), [.. records[key]], [.. GetContenders(key)]))];
    }

    /// <summary>Returns the number of this peer's reports of lessons that were derived from a task type's errors.</summary>
    public int CountFromErrors(string taskType) => Get(ErrorsKey + taskType).Count(report => report.Author == self);

    /// <summary>Returns whether a person rejected a lesson about the same errors as a derived lesson.</summary>
    public bool IsRejected(LessonRecord lesson, PlaybookKey key) =>
        lesson.Causes.Count > 0 && lesson.Causes.All(cause => GetAbout(cause, key).Any(IsRejection));

    /// <summary>Returns the lessons that may have changed since the last call.</summary>
    public CatalogChange TakeChanges()
    {
        var upserted = new List<CatalogEntry>();
        var removed = new List<string>();
        foreach (var id in _changed)
        {
            if (Find(id) is { } entry)
            {
                upserted.Add(entry);
                _stalePlaybooks.UnionWith(entry.Lesson.Stage.Has(StageReasons.Rejected) ? [entry.TaskType] : []);
            }
            else
            {
                removed.Add(id);
            }

            _obsolete.ExceptWith(Get(id));
            _obsolete.UnionWith(Get(id).Where(IsObsolete));
        }

        _changed = [];
        return new CatalogChange(upserted, removed);
    }

    /// <summary>Returns the reports of a lesson that count, earliest first.</summary>
    public List<SignedLesson> GetReports(string id) => SelectReports(Get(id));

    /// <summary>Returns the user's own reports of a lesson for a task type.</summary>
    public List<SignedLesson> GetOwnReports(string id, string taskType) => GetReports(id).FindAll(report => report.TaskType == taskType && IsOwn(report));

    /// <summary>Returns a lesson's ID, followed by those of the earlier wordings whose counts it keeps.</summary>
    public List<string> GetWordings(string id) =>
        [.. GetReports(id).Take(1).SelectMany(report => PlaybookSections.GetEarlierWordings(report.Lesson!)).Prepend(id).Distinct()];

    /// <summary>Returns the votes about a lesson.</summary>
    public List<SignedLesson> GetVotes(string id) => Get(id).FindAll(record => record.Vote is not null && IsTrusted(record));

    /// <summary>Returns the reports of the corrections that have a text.</summary>
    public List<SignedLesson> FindCorrections(string text) => SelectReports(Get(TextKey + text).FindAll(IsTrusted));

    /// <summary>Returns the reports that correct a lesson, even an erased one.</summary>
    public List<SignedLesson> ListCorrections(string id) => SelectReports(Get(ReplacesKey + id));

    /// <summary>Returns the IDs of the corrected lessons that start with a prefix, including erased ones.</summary>
    public IEnumerable<string> FindCorrected(string idPrefix)
    {
        var start = ReplacesKey + idPrefix;
        return _byKey.Keys.Where(key => key.StartsWith(start, StringComparison.Ordinal)).Select(key => key[ReplacesKey.Length..]);
    }

    /// <summary>Returns the lesson that a report would add.</summary>
    public LessonInfo Preview(SignedLesson report) => Describe([report]).Lesson;

    /// <summary>Returns whether this peer or one of its linked devices signed a record.</summary>
    public bool IsOwn(SignedLesson record) => IsSamePerson(record, self);

    /// <summary>Returns whether this peer may send a record with a slot to an audience.</summary>
    public bool CanWrite(Audience audience, string slot)
    {
        if (audience.CircleId is null)
        {
            return true;
        }

        var unsigned = new RecordHeader(Id: "", EnvelopeTypes.Lesson, self, slot, RecordStatus.Erased);
        return FindPolicy(audience)?.Decide(unsigned) == RecordStatus.Accepted;
    }

    /// <summary>Returns whether an admin of one of this peer's circles took a lesson down.</summary>
    public bool IsTakenDown(string id) => _policies.Values.Any(policy => policy.IsSlotTakenDown(id));

    /// <summary>Returns whether an admin has restored a lesson in a circle, where votes against it then have no effect.</summary>
    public bool IsRestored(string id, Audience audience) => FindPolicy(audience)?.IsSlotRestored(id) is true;

    /// <summary>Returns whether this peer is an admin of an audience's circle.</summary>
    public bool IsAdmin(Audience audience) => FindPolicy(audience)?.Authors?.Admins.Contains(self) is true;

    /// <summary>Returns whether this peer's next lesson for an audience needs an admin's approval.</summary>
    public bool NeedsReview(Audience audience) => FindPolicy(audience)?.AwaitsReview(id: "", EnvelopeTypes.Lesson, self) is true;

    /// <summary>Returns the lessons that the user has hidden, and that their authors have not erased.</summary>
    public IEnumerable<LessonInfo> ListHidden() =>
        _records
            .Values.Where(IsHiding)
            .Select(vote => vote.LessonId)
            .Distinct()
            .Select(id => Find(id, includesHidden: true)?.Lesson)
            .OfType<LessonInfo>()
            .Where(lesson => lesson.IsHidden);

    /// <summary>Returns a lesson before its <see cref="Playbook"/> applies, or null if it is unknown or the user has deleted it.</summary>
    public LessonEntry? Find(string id, bool includesHidden = false)
    {
        var reports = GetReports(id);
        var votes = GetVotes(id);
        var isHidden = IsHidden(reports, votes);
        if (reports.Count == 0 || (isHidden && !includesHidden))
        {
            return null;
        }

        var corrections = GetCorrections(id, reports);
        var lesson = Evaluate(reports, votes, corrections);

        // The user's own hidden lesson stays in the catalog as a rejected one, because the circle depends on this peer's counts and erasures.
        if (isHidden || (votes.Exists(vote => IsHiding(vote) && IsRejection(vote)) && reports.Exists(report => !report.Audience.IsPrivate)))
        {
            lesson = lesson with { IsHidden = true };
        }

        // An agent never reads a lesson beside its correction.
        if (reports[0].Lesson!.Replaces.FirstOrDefault(old => Outlasts(old, id)) is { } kept)
        {
            var needs = IsRestored(kept, reports[0].Audience) ? "an admin's approval" : "more helpful ratings, or an admin's approval,";
            lesson = lesson.Because(StageReasons.Outvoted, $"it needs {needs} to replace lesson {kept[..8]}");
        }

        // A fact only says that an error occurs, so it gives way to a rule about that error.
        var rules = lesson.Section == PlaybookSections.Observations ? FindRules(reports) : [];
        var derived = corrections.Where(correction => PlaybookSections.IsRevision(correction.Lesson!)).Concat(rules).ToList();
        if (derived.Count > 0)
        {
            var before = Evaluate(reports, votes, [.. corrections.Except(derived)]);
            lesson = rules.Count == 0 ? lesson : lesson.Because(StageReasons.Replaced) with { ReplacedBy = lesson.ReplacedBy ?? rules[0].LessonId };
            var mayReturn = before.IsDelivered || (PlaybookSections.IsFromFeedback(before) && before.ReplacedBy is null);
            lesson = lesson with { Revision = mayReturn ? new(SignedLesson.ToDate(derived.Min(report => report.CreatedMs)), before.Stage) : null };
        }

        return new LessonEntry(lesson.TaskType, lesson);
    }

    private LessonInfo Evaluate(List<SignedLesson> reports, List<SignedLesson> votes, List<SignedLesson> corrections)
    {
        var lesson = Describe(reports).Lesson;
        if (votes.Count > 0 || corrections.Count > 0 || _outcomes.ContainsKey(lesson.Id))
        {
            var rated = ApplyCorrectionsAndRatings(lesson, reports, votes, corrections);
            lesson = Judge(ApplyConfirmations(rated, votes), IsDoubted(reports, votes), IsRestored(lesson));
        }

        // Only its playbook can activate a lesson from feedback.
        lesson = PlaybookSections.IsFromFeedback(lesson) ? lesson.Because(StageReasons.AwaitsCheck) : lesson;
        lesson = RestsOnOutsideText(lesson, reports) ? lesson with { Origin = TextOrigin.Stranger } : lesson;
        return FindRejection(lesson, reports, votes) is { } reason ? lesson.Because(StageReasons.Rejected, reason) with { HeldFor = null } : lesson;
    }

    private static bool RestsOnOutsideText(LessonInfo lesson, List<SignedLesson> reports) =>
        IsHeld(reports)
            ? reports[0].HeldReason == DerivedLesson.OutsideText
            : reports[0].Lesson!.Basis?.HeldReason == DerivedLesson.OutsideText
                && lesson is { IsSubscribed: false, Origin: not TextOrigin.Person, Evidence.IsConfirmedByPerson: false };

    private static PlaybookKey GetPlaybookKey(SignedLesson record) => new PlaybookKey(record.TaskType, record.Audience).ToOwner();

    // A lesson that several circles have belongs to the playbook of its first report.
    private static SignedLesson GetFirst(List<SignedLesson> reports) => reports.Find(report => !report.Audience.IsPublic) ?? reports[0];

    private IEnumerable<SignedLesson> GetAbout(string cause, PlaybookKey key) => Get(CauseKey + cause).Where(record => GetPlaybookKey(record) == key.ToOwner());

    // One member alone cannot take a lesson away from the others. An admin can, and can restore it.
    private bool IsRejection(SignedLesson record)
    {
        var policy = FindPolicy(record.Audience);
        var mayReject = IsOwn(record) || policy?.IsEndorsed(record.Id, record.Author) == true;
        return record.Vote is { IsRejected: true } vote && mayReject && !IsOverruled(vote) && !Get(record.LessonId).Exists(Withdraws);

        bool IsOverruled(LessonVote rejection) =>
            IsRestored(rejection.LessonId, record.Audience) || (rejection.RejectedWith.Length > 0 && IsRestored(rejection.RejectedWith, record.Audience));

        // A vote in a circle that this peer has left cannot be replaced, so a later private vote overrules it.
        bool Withdraws(SignedLesson later) =>
            later is { Vote.IsRejected: false, Audience.IsPrivate: true } && later.Audience == record.Audience && later.CreatedMs > record.CreatedMs;
    }

    private string ExplainRejection(string id, List<SignedLesson> reports, List<SignedLesson> votes)
    {
        var bindsCircle = IsTakenDown(id) || votes.Exists(vote => IsRejection(vote) && FindPolicy(vote.Audience)?.IsEndorsed(vote.Id, vote.Author) == true);
        return bindsCircle || reports.TrueForAll(report => report.Audience.CircleId is null)
            ? PlaybookSelection.Rejected
            : $"{PlaybookSelection.Rejected} here. Other members' agents still receive it, until an admin of the circle takes it down";
    }

    private IEnumerable<Contender> GetContenders(PlaybookKey key)
    {
        foreach (var id in Get(FeedbackKey + key.TaskType).Where(record => GetPlaybookKey(record) == key).Select(record => record.LessonId).Distinct())
        {
            var reports = GetReports(id).FindAll(IsTrusted);
            var votes = GetVotes(id).FindAll(vote => vote.Audience.IsPrivate || vote.Audience.Owner == key.Audience.Owner);
            var isRejected = votes.Exists(IsRejection) || IsTakenDown(id);
            if (reports.Count == 0 && !isRejected)
            {
                continue;
            }

            // Any report's reason holds the lesson, so that a member's repetition cannot release it.
            var reasons = reports.Select(report => report.Lesson!.Basis?.HeldReason);
            var first = reports.FirstOrDefault();
            var author = first is null ? "" : directory.GetPerson(first.Author, first.Audience);
            yield return new Contender(id, author, (long)(first?.CreatedMs ?? 0), CheckEvidence.None)
            {
                Replaces = first?.Lesson!.Basis?.Replaces ?? [],
                HeldReason = reasons.FirstOrDefault(reason => reason is { Length: > 0 }),
                IsUntrusted = first?.Lesson!.Basis is { RestsOnUsers: true } or { HeldReason: DerivedLesson.OutsideText },
                IsApproved =
                    reports.Exists(report => report.Lesson is { Origin: TextOrigin.Person } or { Basis: null })
                    || votes.Exists(vote => vote.Vote!.IsConfirmedByPerson),
                IsRejected = isRejected,
                Rejection = ExplainRejection(id, reports, votes),
                Rewords = first?.Lesson!.Replaces.FirstOrDefault(),
                EarlierWordings = first is null ? [] : PlaybookSections.GetEarlierWordings(first.Lesson!),
            };
        }
    }

    // A publisher corrects only its own lessons.
    private bool MayReplace(SignedLesson correction, string id) =>
        IsTrusted(correction) || GetReports(id).TrueForAll(report => report.Author == correction.Author);

    private string? FindRejection(LessonInfo lesson, List<SignedLesson> reports, List<SignedLesson> votes)
    {
        var first = GetFirst(reports);
        var isDerived = lesson is { IsGenerated: true, Origin: not TextOrigin.Person };
        return lesson switch
        {
            _ when reports.TrueForAll(report => report.Audience.CircleId is null) && IsTakenDown(lesson.Id) => "an admin took it down",
            _ when isDerived && IsRejected(first.Lesson!, GetPlaybookKey(first)) => "a person rejected a lesson about the same error",
            _ when votes.Exists(vote => IsRejection(vote) && (vote.Audience.IsPrivate || (isDerived && vote.Audience.Owner == first.Audience.Owner))) =>
                ExplainRejection(lesson.Id, reports, votes),
            _ => null,
        };
    }

    private List<SignedLesson> FindRules(List<SignedLesson> reports) =>
        [
            .. from cause in GetFirst(reports).Lesson!.Causes
            from rule in GetAbout(cause, GetPlaybookKey(GetFirst(reports)))
            where rule.Lesson?.Section == PlaybookSections.Reflections && Find(rule.LessonId) is { Lesson: { IsDelivered: true, IsSubscribed: false } }
            select rule,
        ];

    private static bool IsHiding(SignedLesson record) => record is { Audience.IsPrivate: true, Vote.IsHidden: true };

    private bool IsHidden(List<SignedLesson> reports, List<SignedLesson> votes) => votes.Exists(IsHiding) && !reports.Exists(IsOwn);

    private bool IsDoubted(List<SignedLesson> reports, List<SignedLesson> votes) =>
        votes.Exists(vote => vote is { Audience.IsPrivate: true, Vote.Verdict: LessonVerdict.Wrong }) && reports.Exists(IsOwn);

    private bool IsRestored(LessonInfo lesson) => lesson.GetAudiences().Exists(audience => IsRestored(lesson.Id, audience));

    /// <summary>Returns the corrections that count. A correction that is held back or taken down counts only for a private lesson.</summary>
    private List<SignedLesson> GetCorrections(string id, List<SignedLesson> reports)
    {
        var isShared = reports.Exists(report => !report.Audience.IsPrivate);
        var corrections = SelectReports(Get(ReplacesKey + id).FindAll(correction => MayReplace(correction, id)));
        corrections.RemoveAll(correction => correction.HeldReason is not null || (isShared && (correction.HeldFor is not null || EndsInTakedown(correction))));
        return corrections;
    }

    // An author keeps private copies of a correction that was taken down, and of its earlier versions.
    private bool EndsInTakedown(SignedLesson correction)
    {
        List<string> ids = correction.Audience.CircleId is null ? [correction.LessonId] : [];
        for (var i = 0; i < ids.Count; i++)
        {
            var later = Get(ReplacesKey + ids[i]).Where(report => report.Audience.IsPrivate);
            ids.AddRange([.. later.Select(report => report.LessonId).Except(ids)]);
        }

        return ids.Exists(IsTakenDown);
    }

    private LessonInfo ApplyCorrectionsAndRatings(LessonInfo lesson, List<SignedLesson> reports, List<SignedLesson> votes, List<SignedLesson> corrections)
    {
        var effective = corrections.FindAll(correction => reports.Exists(report => Replaces(correction, report)));
        var remaining = reports.FindAll(report => !effective.Exists(correction => Replaces(correction, report)));
        if (remaining.Count == 0)
        {
            return lesson with { Evidence = lesson.Evidence with { Ratings = CountVotes(lesson, reports, votes) }, ReplacedBy = effective[^1].LessonId };
        }

        // A correction that replaces nothing yet is its author's vote against the lesson.
        var active = Describe(remaining).Lesson;
        return active with { Evidence = active.Evidence with { Ratings = CountVotes(active, remaining, [.. votes, .. corrections]) } };
    }

    private static LessonInfo ApplyConfirmations(LessonInfo lesson, List<SignedLesson> votes)
    {
        var audiences = lesson.GetAudiences();
        var applicable = votes.FindAll(vote => vote.Audience.IsPrivate || audiences.Contains(vote.Audience));
        return lesson with
        {
            Evidence = lesson.Evidence with
            {
                IsCompatible = applicable.Exists(vote => vote.Vote!.IsCompatible),
                IsConfirmedByPerson = applicable.Exists(vote => vote.Vote!.IsConfirmedByPerson),
            },
        };
    }

    /// <summary>Scores a lesson by its ratings and outcomes, and adds the reasons against it unless an admin has restored it.</summary>
    private LessonInfo Judge(LessonInfo lesson, bool isDoubted, bool isRestored)
    {
        var helpful = (ulong)lesson.Evidence.Ratings.Count(rating => rating.Helpful > 0);
        var wrong = (ulong)lesson.Evidence.Ratings.Count(rating => rating.Wrong > 0);
        var isOutvoted = wrong > helpful && !isRestored;
        var countedWrong = isRestored ? 0 : wrong;
        var observed = LessonEvidence.Weigh(lesson, _outcomes.GetValueOrDefault(lesson.Id, []), directory, self, _today);
        return lesson with
        {
            Helpful = lesson.Helpful + helpful,
            Harmful = lesson.Harmful + wrong,
            Score = PlaybookRules.GetScore(lesson.Helpful + helpful, lesson.Harmful + countedWrong + (observed.IsOverridden ? 1UL : 0)),
            Evidence = lesson.Evidence with { Observed = observed },
            Stage = lesson
                .Stage.Because(When(lesson.ReplacedBy is not null, StageReasons.Replaced))
                .Because(When(isOutvoted && wrong >= PlaybookRules.MinVotesToDemote, StageReasons.Outvoted))
                .Because(When(isOutvoted || (isDoubted && !isRestored), StageReasons.Disputed)),
        };
    }

    private static StageReasons When(bool applies, StageReasons reason) => applies ? reason : StageReasons.None;

    private static List<string> GetKeys(SignedLesson record)
    {
        List<string> keys = [record.LessonId, .. GetCauses(record).Select(cause => CauseKey + cause)];
        if (record.Lesson is { Replaces.Count: > 0 } correction)
        {
            keys.AddRange([TextKey + correction.Text, .. correction.Replaces.Distinct().Select(id => ReplacesKey + id)]);
        }

        if (IsAboutFeedback(record))
        {
            keys.Add(FeedbackKey + record.TaskType);
        }
        else if (record.Lesson is { } lesson && PlaybookSections.IsDerived(lesson.Section))
        {
            keys.Add(ErrorsKey + record.TaskType);
        }

        return keys;
    }

    private static IEnumerable<string> GetCauses(SignedLesson record) =>
        (record.Lesson?.Causes ?? record.Vote?.Causes ?? []).Take(PlaybookRules.MaxSources).Distinct();

    // A rejected lesson may be erased, so its rejection stands in for it.
    private static bool IsAboutFeedback(SignedLesson record) =>
        record is { Lesson.Section: PlaybookSections.Feedback } or { Vote: { IsRejected: true, Causes.Count: 0 }, TaskType.Length: > 0 };

    // A lesson stays active in the circles that its correction does not reach.
    private static bool Reaches(SignedLesson correction, Audience audience) =>
        audience.CircleId is null || correction.Audience.Owner.Length == 0 || correction.Audience.Owner == audience.CircleId;

    private List<SignedLesson> Get(string key) => _byKey.GetValueOrDefault(key) ?? [];

    private void Touch(string id)
    {
        List<string> versions = [id, .. Get(id).Find(record => record.Lesson is not null)?.Lesson!.Replaces ?? []];
        _changed.UnionWith(versions);
        _changed.UnionWith(versions.SelectMany(version => Get(ReplacesKey + version)).Select(correction => correction.LessonId));
        _changed.UnionWith(Get(id).SelectMany(GetCauses).SelectMany(cause => Get(CauseKey + cause)).Select(record => record.LessonId));
        _stalePlaybooks.UnionWith(Get(id).Where(record => IsAboutFeedback(record) || record.Vote is { IsRejected: true }).Select(record => record.TaskType));
    }

    private List<SignedLesson> SelectReports(List<SignedLesson> records)
    {
        // A publisher adds nothing to a trusted lesson by repeating its text.
        var reports = records.FindAll(record => record.Lesson is not null && IsTrusted(record) && !IsRetractedElsewhere(record));
        reports = reports.Count > 0 || Subscriptions.Count == 0 ? reports : records.FindAll(IsSubscribed);
        if (reports.Count < 2)
        {
            return reports;
        }

        // Dates can be forged, so among the peers that claim to have written a lesson, the one whose report arrived first is its author.
        var claim = reports.Find(report => !report.Lesson!.IsConfirmation);
        var author = reports.TrueForAll(report => report.LessonId == claim?.LessonId) ? claim?.Author : null;
        var authorFirst = reports.OrderByDescending(report => report.Author == author);
        return [.. authorFirst.ThenBy(report => report.CreatedMs).ThenBy(report => report.Id, StringComparer.Ordinal)];
    }

    private LessonEntry Describe(List<SignedLesson> reports)
    {
        var first = reports[0];
        var content = first.Lesson!;
        var sent = reports.FindAll(report => report.Author == first.Author);
        var authors = reports.Count == 1 ? 1 : reports.DistinctBy(IdentifyPeople(reports.Select(report => report.Audience))).Count();
        var sources = reports.SelectMany(report => report.Lesson!.Sources.DefaultIfEmpty(report.Id)).Distinct().Take(PlaybookRules.MaxSources).ToArray();
        var writer = GetWriter(reports);
        var isPending = reports.Exists(AwaitsReview) && reports.TrueForAll(report => report.Author == self);
        var projectReport = sent.Find(report => GetProject(report) is not null)?.Lesson;

        // A publisher's lesson is plain advice, so that it takes no part in the selection of this peer's playbook.
        var section = IsTrusted(first) ? content.Section : PlaybookSections.Insights;
        var lesson = new LessonInfo(first.LessonId, section, content.Text, Helpful: 0, Harmful: 0, PlaybookRules.GetScore(0, 0), sources, authors)
        {
            LearntAt = SignedLesson.ToDate(first.CreatedMs),
            FirstLearntAt = content.Replaces.Count > 0 && !PlaybookSections.IsRevision(content) ? SignedLesson.ToDate(content.CorrectedMs) : null,
            Rewords = IsTrusted(first) && PlaybookSections.GetEarlierWordings(content) is [var earlier, ..] ? earlier : null,
            Author = first.Author,
            TaskType = first.TaskType,
            IsGenerated = PlaybookSections.IsDerived(section),
            Location = content.Location,
            Source = content.Source,
            Reviewer = content.Reviewer,
            TenantId = reports.TrueForAll(report => report.Lesson!.TenantId.Length > 0) ? content.TenantId : "",
            Origin = writer,
            IsSubscribed = !IsTrusted(first),
            Before = IsTrusted(first) ? GetTriggers(reports, writer) : [],
            HeldFor = FindUnreachedAudience(reports),
            Audience = GetWidestAudience(sent),
            Project = projectReport?.Project,
            Files = projectReport?.Files.ToArray() ?? [],
            Origins = GetOrigins(reports, writer),
            AppliesWhen = reports.SelectMany(report => report.Lesson!.AppliesWhen).Distinct().Take(PlaybookRules.MaxPhrases).ToArray(),
            Tools = GetTools(reports),
            Stage = new(When(isPending, StageReasons.AwaitsReview) | When(isPending && PlaybookSections.IsDerived(section), StageReasons.DerivedAwaitsReview)),
            Evidence = authors == 1 ? BulletEvidence.None : new() { Confirmations = authors - 1 },
        };
        return new LessonEntry(first.TaskType, IsHeld(reports) ? Hold(lesson, first) : lesson);
    }

    private static string? GetProject(SignedLesson report) => report.Lesson is { Project.Length: > 0 } lesson ? lesson.Project : null;

    /// <summary>Returns an audience for which a report is held, and to which no other report was sent.</summary>
    private static Audience? FindUnreachedAudience(List<SignedLesson> reports)
    {
        var intended = reports.Select(report => report.HeldFor).Where(audience => audience is not null);
        return intended.FirstOrDefault(audience => !reports.Exists(report => report.Audience == audience));
    }

    private static Audience GetWidestAudience(List<SignedLesson> reports)
    {
        var shared = reports.Find(report => report.Audience.IsPublic) ?? reports.Find(report => !report.Audience.IsPrivate);
        return (shared ?? reports[0]).Audience;
    }

    /// <summary>Returns one origin per audience, or none if all reports have the same audience.</summary>
    private static LessonOrigin[] GetOrigins(List<SignedLesson> reports, TextOrigin writer)
    {
        if (reports.TrueForAll(report => report.Audience == reports[0].Audience))
        {
            return [];
        }

        return
        [
            .. reports
                .GroupBy(report => report.Audience)
                .Select(group => new LessonOrigin(group.Key, group.First().Author, GetProject(group.First())) { Before = GetTriggers(group, writer) })
                .OrderBy(origin => origin.Audience.Value, StringComparer.Ordinal),
        ];
    }

    // For each tool, the latest report provides the definition hash.
    private static LessonTool[] GetTools(List<SignedLesson> reports) =>
        [
            .. Enumerable
                .Reverse(reports)
                .SelectMany(report => report.Lesson!.Tools)
                .DistinctBy(tool => tool.Id)
                .Take(PlaybookRules.MaxTools)
                .Select(tool => new LessonTool(tool.Id, tool.DefinitionHash)),
        ];

    private static LessonInfo Hold(LessonInfo lesson, SignedLesson report) =>
        lesson.Because(StageReasons.AwaitsPerson, $"{report.HeldReason}, so it awaits a person's approval") with
        {
            HeldFor = report.HeldFor ?? report.Audience,
        };

    private static TextOrigin GetWriter(List<SignedLesson> reports)
    {
        if (reports.Exists(report => report.Lesson is { Origin: TextOrigin.Person }))
        {
            return TextOrigin.Person;
        }

        var source = reports.Find(report => !report.Audience.IsPrivate) ?? reports[0];
        return source.Lesson!.Origin;
    }

    // Triggers are not part of the ID. An agent that has read outside text must not add one to a trusted lesson by repeating its text.
    private static LessonTrigger[] GetTriggers(IEnumerable<SignedLesson> reports, TextOrigin writer)
    {
        var eligible = reports.Select(report => report.Lesson!).Where(lesson => lesson.Origin < TextOrigin.Web || writer >= TextOrigin.Web);

        // Declared triggers take precedence over those in the text, and then a person's over an agent's.
        var source = eligible
            .OrderByDescending(lesson => lesson.Before.Count > 0)
            .ThenByDescending(lesson => lesson.Origin == TextOrigin.Person)
            .FirstOrDefault();
        return source is null ? [] : TriggerRules.Read(source);
    }

    /// <summary>Returns the latest vote of each person in the lesson's audiences who is not one of its authors.</summary>
    private LessonRating[] CountVotes(LessonInfo lesson, List<SignedLesson> reports, List<SignedLesson> votes)
    {
        var audiences = lesson.GetAudiences();
        var getPerson = IdentifyPeople(audiences);
        return
        [
            .. votes
                .Where(vote => IsInAudience(vote) || vote is { Vote: not null, Audience.IsPrivate: true })
                .Where(vote => vote.Vote?.Verdict is null or LessonVerdict.Helpful or LessonVerdict.Wrong)
                .OrderByDescending(vote => vote.Vote?.Revision ?? long.MaxValue)
                .ThenBy(vote => vote.Id, StringComparer.Ordinal)
                .ExceptBy(reports.Select(getPerson), getPerson)
                .Select(ToRating)
                .OrderBy(rating => rating.PeerId, StringComparer.Ordinal),
        ];

        bool IsInAudience(SignedLesson vote) => audiences.Exists(audience => audience.Owner == vote.Audience.Owner);
    }

    private static LessonRating ToRating(SignedLesson vote)
    {
        var isHelpful = vote.Vote?.Verdict == LessonVerdict.Helpful;
        return isHelpful ? new LessonRating(vote.Author, Helpful: 1, Wrong: 0) : new LessonRating(vote.Author, Helpful: 0, Wrong: 1);
    }

    // A public record names no circle, but its signer's devices may be linked in one.
    private Func<SignedLesson, string> IdentifyPeople(IEnumerable<Audience> audiences)
    {
        var circles = audiences.Where(audience => audience.Owner.Length > 0).Select(audience => Audience.ForCircle(audience.Owner)).Distinct().ToList();
        return record =>
            (circles.Count > 0 ? circles : directory.Circles.Select(circle => circle.Audience))
                .Select(circle => directory.GetPerson(record.Author, circle))
                .FirstOrDefault(person => person != record.Author, record.Author);
    }

    private bool Replaces(SignedLesson correction, SignedLesson report)
    {
        if (!Reaches(correction, report.Audience))
        {
            return false;
        }

        if (IsOwn(correction) || IsSamePerson(correction, report.Author))
        {
            return true;
        }

        var isEndorsed =
            FindPolicy(correction.Audience) is { } policy
            && (policy.IsEndorsed(correction.Id, correction.Author) || policy.IsSlotRestored(correction.LessonId));
        return isEndorsed || (!IsRestored(report.LessonId, report.Audience) && IsPreferred(correction, report.LessonId));
    }

    // A correction is its author's vote against the lesson, so one other person's vote for either version decides.
    private bool IsPreferred(SignedLesson correction, string oldId)
    {
        var support = Describe(GetReports(correction.LessonId)).Lesson.Evidence.Confirmations + CountNetVotes(correction.LessonId);
        return support > 0 || (support == 0 && correction.Lesson!.Origin < TextOrigin.Web && CountNetVotes(oldId) <= 0);
    }

    private int CountNetVotes(string id)
    {
        var reports = GetReports(id);
        return CountVotes(Describe(reports).Lesson, reports, GetVotes(id)).Sum(rating => rating.Helpful > 0 ? 1 : -1);
    }

    /// <summary>Returns whether a lesson stays in use although one of its corrections reaches it.</summary>
    private bool Outlasts(string id, string correctionId)
    {
        var reports = GetReports(id);
        var votes = GetVotes(id);
        var corrections = GetCorrections(id, reports);
        var unreplaced =
            from correction in corrections
            from report in reports
            where correction.LessonId == correctionId && Reaches(correction, report.Audience) && !Replaces(correction, report)
            select report;
        return unreplaced.Any() && !IsHidden(reports, votes) && Evaluate(reports, votes, corrections).Stage.Kind != StageKind.Retired;
    }

    private bool IsObsolete(SignedLesson record)
    {
        var isSharedBySelf = record is { Lesson: not null, Audience.IsPrivate: false } && record.Author == self;
        return isSharedBySelf && (IsRetractedElsewhere(record) || IsCorrectedByUser(record));
    }

    // A lesson that the reflector replaced stays in its circle, so that a rollback can return to it.
    private bool IsCorrectedByUser(SignedLesson report) =>
        SelectReports(Get(ReplacesKey + report.LessonId))
            .Exists(correction =>
                correction.Audience == report.Audience && IsOwn(correction) && !AwaitsReview(correction) && !PlaybookSections.IsRevision(correction.Lesson!)
            );

    private bool IsRetractedElsewhere(SignedLesson report) => Get(report.LessonId).Exists(other => Retracts(other, report));

    private bool Retracts(SignedLesson other, SignedLesson report) =>
        other.Vote is { } vote && vote.Retracts.Contains(report.Id) && other.Audience == report.Audience && IsSamePerson(other, report.Author);

    private bool IsSamePerson(SignedLesson record, string peerId) =>
        record.Author == peerId || directory.GetPerson(record.Author, record.Audience) == directory.GetPerson(peerId, record.Audience);

    // The record store has decided on all records except other peers' public ones.
    private bool IsTrusted(SignedLesson record)
    {
        if (!record.Audience.IsPublic || record.Author == self)
        {
            return true;
        }

        return directory.IsTrusted(record.Author, record.Audience) && !IsTakenDown(record.LessonId);
    }

    private bool IsSubscribed(SignedLesson record) =>
        record is { Lesson: { Origin: < TextOrigin.Web, HeldReason: "" }, Audience.IsPublic: true }
        && Subscriptions.Contains(new(record.Author, record.TaskType))
        && directory.GetRelation(record.Author) != PeerRelation.Blocked
        && !IsTakenDown(record.LessonId);

    private bool AwaitsReview(SignedLesson record) =>
        record.Author == self && FindPolicy(record.Audience) is { } policy && policy.AwaitsReview(record.Id, EnvelopeTypes.Lesson, self);

    private CirclePolicy? FindPolicy(Audience audience) => audience.CircleId is { } id ? _policies.GetValueOrDefault(id) : null;
}
