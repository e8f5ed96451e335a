using System.Text;
using Google.Protobuf.Collections;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Learning.Privacy;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Decides which records to sign for a change to the lessons. This type does no I/O.</summary>
/// <param name="taskType">The task type.</param>
/// <param name="state">The current lessons.</param>
/// <param name="view">The source of their stages.</param>
/// <param name="access">The peer's audiences.</param>
/// <param name="scope">The caller's scope. The copies of a lesson in other scopes stay unchanged.</param>
/// <param name="now">The current time.</param>
internal sealed class LessonEditor(string taskType, LessonState state, LessonProjection view, LearningAccess access, ProjectScope scope, DateTimeOffset now)
{
    private const int MaxExecutionLength = 64 * 1024;

    /// <summary>The tracked paths that the command's texts name.</summary>
    public IReadOnlyList<string> Files { get; init; } = [];

    private LessonAudiencePolicy Policy => new(state, access, scope);

    private LessonVoting Voting => new(taskType, state, scope, Policy);

    private LessonDeletion Deletion => new(taskType, state, scope, Voting);

    // A freeze binds tokens, because no rollback restores a deleted text.
    private bool IsFrozen => scope.Tenant is not null && view.Catalog.GetPlaybook(taskType).GetBinding(scope).Any(part => part.FrozenAt is not null);

    /// <summary>Returns the effects of a command, or a refusal.</summary>
    public Reply<LessonEdit> Decide(ILessonCommand command) =>
        command switch
        {
            LessonCommands.Add { Replaces: { } id } add => WithDecidedLesson(id, old => Replace(add, old)),
            LessonCommands.Add add => Add(add),
            LessonCommands.Rate rate => WithLesson(rate.Id, lesson => Voting.Rate(lesson, rate.IsHelpful)),
            LessonCommands.Confirm confirm => WithLesson(confirm.Id, lesson => Voting.Confirm(lesson)),
            LessonCommands.Approve approve => WithLesson(approve.Id, Approve),
            LessonCommands.Delete delete => WithLesson(delete.Id, lesson => Deletion.Delete(lesson)),
            LessonCommands.Publish publish => WithDecidedLesson(publish.Id, lesson => Publish(lesson, publish.Audience)),
            LessonCommands.Reject reject => WithLesson(reject.Id, lesson => Voting.Reject(lesson)),
            LessonCommands.Hide hide => WithLesson(hide.Id, lesson => Voting.Hide(lesson)),
            LessonCommands.Restore restore => Voting.Restore(restore.Id),
            LessonCommands.Copy copy => Copy(copy.From),
            PlaybookMessages.WithdrawObsolete => WithdrawObsolete(),
            PlaybookMessages.Withhold withhold => Withhold(withhold.Ids),
            PlaybookMessages.Derive derive => Derive(derive),
            PlaybookMessages.Propose propose => Propose(propose),
            TrajectoryCommands.Reflect reflect => AddInsights(reflect),
            _ => throw new ArgumentOutOfRangeException(nameof(command)),
        };

    /// <summary>Retracts this peer's obsolete reports. A corrected lesson leaves a private copy, so that the user can still see its history.</summary>
    public LessonEdit WithdrawObsolete()
    {
        var obsolete = state.Obsolete.Where(report => report.TaskType == taskType).ToList();
        var copies = obsolete
            .Where(report => GetOwn(report.LessonId).Contains(report))
            .SelectMany(report => Write(new LessonRecord(report.Lesson) { CreatedMs = report.CreatedMs }, Audience.PrivateTo(report.Audience.Owner)));
        return new([], [], [.. copies]) { Retracted = obsolete };
    }

    private Reply<LessonEdit> WithLesson(string id, Func<LessonInfo, Reply<LessonEdit>> decide)
    {
        if (state.Find(id) is not { } entry || entry.TaskType != taskType || entry.Lesson.In(scope) is null)
        {
            return new Refusal(ErrorCodes.NotFound, $"No lesson has the ID {id}. It may have been deleted. Call lessons.list to list the lessons.");
        }

        if (IsFrozen)
        {
            return new Refusal(ErrorCodes.OperationDenied, "Nothing was changed: the playbook is frozen. Ask the user to do it, or to resume the playbook.");
        }

        var lesson = view.Catalog.GetStaged(entry.Lesson, scope, access.Directory);
        return MayChange(lesson)
            ? decide(lesson)
            : new Refusal(ErrorCodes.OperationDenied, "Nothing was changed: a token can change and rate only its own lessons. Ask the user to do it.");
    }

    // A tenant owns the lessons that it wrote or that its runs taught, until a person vouches for them.
    private bool MayChange(LessonInfo lesson) =>
        scope.Tenant is null
        || (
            lesson is { Origin: not TextOrigin.Person, Evidence.IsConfirmedByPerson: false }
            && (lesson.IsGenerated ? scope.Allows(taskType) : scope.OwnsText(lesson.TenantId))
        );

    private bool IsProtected(string id) => scope.Tenant is not null && state.Find(id)?.Lesson.In(scope) is { } known && (IsFrozen || !MayChange(known));

    // An agent's edit or publication would release a derived lesson without its check or approval.
    private Reply<LessonEdit> WithDecidedLesson(string id, Func<LessonInfo, Reply<LessonEdit>> decide)
    {
        const string Waiting = "Nothing was changed: the lesson is not in use, so only a person can edit or publish it. Ask the user to do so in a terminal.";
        return WithLesson(id, lesson => IsUndecided(lesson) ? new Refusal(ErrorCodes.OperationDenied, Waiting) : decide(lesson));

        bool IsUndecided(LessonInfo lesson) =>
            scope.Origin != TextOrigin.Person
            && lesson.IsGenerated
            && (lesson.Stage.Kind is StageKind.Held or StageKind.Candidate || lesson.Stage.Has(StageReasons.Rejected | StageReasons.FailedCheck));
    }

    private Reply<LessonEdit> AddInsights(TrajectoryCommands.Reflect command)
    {
        var audience = command.Audience ?? access.GetDefaultAudience(scope);
        var redactor = new Redactor(audience);
        var insights = (command.Insights ?? [])
            .Select(insight => insight is { Length: <= PlaybookRules.MaxTextBytes } ? PlaybookRules.NormalizeSpaces(insight) : "")
            .Select((insight, i) => redactor.Redact($"insights[{i}]", insight))
            .ToList();
        if (insights.Count is 0 or > PlaybookRules.MaxInsights || !insights.All(PlaybookRules.IsValidText))
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid lesson: expected 1 to {PlaybookRules.MaxInsights} lessons ('insights'), each a single line of at most "
                    + $"{PlaybookRules.MaxTextBytes} bytes with no control or invisible characters."
            );
        }

        if (command.Execution?.Length > MaxExecutionLength)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"The description of the execution exceeds the maximum of {MaxExecutionLength} characters. Pass the run's ID instead."
            );
        }

        if (scope.Validate(audience, scope.Origin) is { } denied)
        {
            return denied;
        }

        var runId = TrajectoryRules.IsTrajectoryId(command.Execution) ? command.Execution : null;
        var lessons = insights.Select(text => CreateLesson(text, command.Project, [])).DistinctBy(PlaybookRules.GetBulletId).ToList();
        var edit = new LessonEdit(lessons.ConvertAll(PlaybookRules.GetBulletId), [scope.Limit(audience, scope.Origin)], [], redactor.Report);
        if (command.IsPreview)
        {
            return edit with { Preview = lessons.ConvertAll(ToPreview) };
        }

        return edit with
        {
            Written = [.. lessons.SelectMany(lesson => Write(lesson, audience, runId))],
        };

        LessonInfo ToPreview(LessonRecord lesson) =>
            new(PlaybookRules.GetBulletId(lesson), lesson.Section, lesson.Text, 0, 0, PlaybookRules.GetScore(0, 0), runId is null ? [] : [runId], Authors: 1)
            {
                Author = state.Self,
                Audience = audience,
            };
    }

    private Reply<LessonEdit> Add(LessonCommands.Add add)
    {
        var lesson = CreateLesson(add);
        if (lesson.IsRefused)
        {
            return lesson.Refusal;
        }

        // A correction has a different id than its text alone, so a repeated report has to be matched by text.
        var audience = add.Audience ?? access.GetDefaultAudience(scope);
        var same = state
            .FindCorrections(Redactor.Apply(lesson.Value.Text, audience))
            .Find(known => known.TaskType == taskType && state.Find(known.LessonId)?.Lesson.In(scope) is { ReplacedBy: null });
        lesson.Value.Source = GetSource(add, audience);
        lesson.Value.Replaces.AddRange(same?.Lesson!.Replaces ?? []);
        return Report(lesson.Value, [audience], add.TrajectoryId);
    }

    private static string GetSource(LessonCommands.Add add, Audience audience)
    {
        var source = VisibleText.Sanitize(Redactor.Apply(add.Source, audience));
        return PlaybookRules.IsValidText(source) ? source : "";
    }

    private Reply<LessonEdit> Derive(PlaybookMessages.Derive command)
    {
        // An agent can invent any number of failures, and the peer's quota is shared by all task types.
        if (state.CountFromErrors(taskType) >= CatalogLimits.MaxLessonsFromErrors)
        {
            return new Refusal(
                ErrorCodes.TooLarge,
                $"This peer has derived {CatalogLimits.MaxLessonsFromErrors} lessons from the errors of task type {taskType}. Delete some to make room."
            );
        }

        var (tool, text, replaces, hold) = command.Lesson;
        var name = ReflectedCall.GetName(tool);
        var subject = new BulletTool { Id = tool, DefinitionHash = command.Lesson.Signature };
        var lesson = CreateLesson(text.Contains(name, StringComparison.Ordinal) ? text : $"{name}: {text}", command.Topic.Project, [subject]);
        lesson.Section = command.Section;
        lesson.HeldReason = hold ?? "";
        lesson.Causes.AddRange(command.Lesson.Causes.Take(PlaybookRules.MaxSources));
        if (replaces is not null)
        {
            lesson.Replaces.AddRange(GetReplaced(replaces).Prepend(replaces).Take(PlaybookRules.MaxReplaced));
        }

        var trigger = new LessonTrigger(Tool: tool);
        if (TriggerRules.Validate(trigger) is null)
        {
            lesson.Before.Add(TriggerRules.ToWire(trigger));
        }

        return FindConflict(lesson, command.Topic.Audience) is { } conflict
            ? conflict
            : Report(lesson, [command.Topic.Audience], [.. command.Witnesses, command.RunId]);
    }

    // A held lesson replaces nothing, so its earlier versions are held too.
    private LessonEdit Withhold(IReadOnlyList<string> ids)
    {
        var writes =
            from report in ids.Union(ids.SelectMany(GetReplaced)).SelectMany(GetOwn)
            where report is { HeldReason: null, Audience.IsPublic: false, Lesson.Section: PlaybookSections.Observations or PlaybookSections.Reflections }
            from write in Write(new(report.Lesson) { HeldReason = PlaybookSelection.ErasedReason }, report.Audience)
            select write;
        return new([], [], [.. writes]);
    }

    // A repetition must not release a held lesson, bring a deleted one back, or count as a confirmation.
    private Refusal? FindConflict(LessonRecord lesson, Audience audience)
    {
        var id = PlaybookRules.GetBulletId(lesson);
        if (state.IsRejected(lesson, new(taskType, audience)))
        {
            return new Refusal(ErrorCodes.Conflict, "A person rejected an earlier lesson about the same error.");
        }

        var isDeleted = state.GetVotes(id).Exists(vote => vote.Audience.IsPrivate && vote.Vote!.IsHidden);
        var isKnown = isDeleted || state.GetReports(id).Exists(report => (report.HeldFor ?? report.Audience) == audience);
        return isKnown || state.Find(id)?.Lesson.ReplacedBy is not null
            ? new Refusal(ErrorCodes.Conflict, $"Lesson {id} is already known, or was deleted.")
            : null;
    }

    private Reply<LessonEdit> Propose(PlaybookMessages.Propose command)
    {
        var lesson = CreateLesson(command.Text, command.Topic.Project, []);
        lesson.Section = PlaybookSections.Feedback;
        lesson.Basis = FeedbackBasis.Parser.ParseFrom(command.Basis);
        lesson.HeldReason = lesson.Basis.IsConfidential ? lesson.Basis.HeldReason : "";
        if (FindConflict(lesson, command.Topic.Audience) is { } conflict)
        {
            return conflict;
        }

        var inactive = view.ListFromFeedback(new(taskType, command.Topic.Audience))
            .Where(known => known.Author == state.Self && known is { IsDelivered: false, IsHidden: false })
            .OrderBy(known => known.Stage.Kind)
            .ThenByDescending(known => known.LearntAt);
        var excess = Deletion.Retract([.. inactive.Skip(CheckLimits.MaxInactiveLessons - 1).Select(known => known.Id)]);
        var edit = Report(lesson, [command.Topic.Audience], [.. command.Sources]);
        return edit.IsRefused ? edit : edit.Value with { Retracted = excess.Retracted };
    }

    private Reply<LessonEdit> Copy(string from)
    {
        var sources = view.List(from, scope)
            .Where(lesson => lesson is { IsDelivered: true, IsSubscribed: false, Origin: < TextOrigin.Web })
            .Select(lesson => state.GetReports(lesson.Id).Find(report => scope.Includes(report.Audience, report.Lesson!.Project)))
            .OfType<SignedLesson>()
            .ToList();
        if (sources.Count == 0 || from == taskType)
        {
            return new Refusal(ErrorCodes.NotFound, $"Nothing was copied. Pass another task type that has active lessons, not '{from}'.");
        }

        // A copy never has a wider audience than its original, and is never public.
        var audience = access.GetReflectionAudience(scope);
        var copies = sources.ConvertAll(source => (Lesson: ToCopy(source.Lesson!), Audience: source.Audience.IsPrivate ? source.Audience : audience));
        var writes = copies.SelectMany(copy => Write(copy.Lesson, copy.Audience)).DistinctBy(write => (write.Slot, write.Audience));
        return new LessonEdit(copies.ConvertAll(copy => PlaybookRules.GetBulletId(copy.Lesson)), [audience], [.. writes]);

        LessonRecord ToCopy(LessonRecord source)
        {
            var copy = new LessonRecord(source)
            {
                TaskType = taskType,
                Origin = scope.Origin,
                CreatedMs = 0,
                Basis = null,
                TenantId = "",
                HeldReason = "",
            };
            copy.Replaces.Clear();
            return copy;
        }
    }

    private Reply<LessonEdit> Replace(LessonCommands.Add add, LessonInfo old)
    {
        var lesson = CreateLesson(add with { IsConvention = false });
        if (lesson.IsRefused)
        {
            return lesson.Refusal;
        }

        if (old.ReplacedBy is not null || old.Stage.Has(StageReasons.Rejected))
        {
            return FindRepeated(add, lesson.Value, old) is { } repeated ? new LessonEdit([repeated.LessonId], [repeated.Audience], []) : RefuseOutdated(old);
        }

        string[] plainIds = [PlaybookRules.GetBulletId(lesson.Value)];
        if (old.IsGenerated)
        {
            KeepKind(lesson.Value, old);
            plainIds = [.. plainIds, PlaybookRules.GetBulletId(lesson.Value)];
        }

        var current = Policy.GetAudiences(old);
        var circles = current.FindAll(audience => audience.CircleId is not null);
        var isPublic = current.Contains(Audience.Public);
        if (Policy.ValidateReplacement(add.Audience, old, circles, isPublic) is { } invalid)
        {
            return invalid;
        }

        var audiences = Policy.GetReplacementAudiences(add.Audience, old, circles, isPublic);
        if (add.AppliesWhen.Count == 0 && audiences is [var onlyAudience])
        {
            var earlier = state.GetReports(old.Id).Where(report => report.Audience == onlyAudience);
            lesson.Value.AppliesWhen.AddRange(earlier.SelectMany(report => report.Lesson!.AppliesWhen));
        }

        lesson.Value.Before.AddRange(GetInheritedTriggers(add, old).Select(TriggerRules.ToWire));

        // An author who resolves a conflict has already recorded the same text as a plain lesson.
        var plain = plainIds.SelectMany(GetOwn).Where(own => audiences.Contains(own.Audience) && !IsProtected(own.LessonId)).Select(own => own.LessonId);

        // The old lesson may be retracted, so the lessons that it replaced are listed again, unless no other peer has them.
        // A private rewording lists them all, because it keeps their counts.
        var keepsAll = old.IsGenerated && audiences.TrueForAll(audience => audience.IsPrivate);
        var inherited = GetReplaced(old.Id).Where(id => keepsAll || MayBeShared(id));
        lesson.Value.Replaces.AddRange(inherited.Prepend(old.Id).Union(plain).Union(GetUndoneRewordings(old)).Take(PlaybookRules.MaxReplaced));
        lesson.Value.Origin = GetOrigin(old.Origin);
        lesson.Value.Location = old.Location;
        lesson.Value.Source = GetSource(add, audiences[0]);
        lesson.Value.CorrectedMs = (ulong)(old.FirstLearntAt ?? old.LearntAt ?? now).ToUnixTimeMilliseconds();
        var inheritsHold = scope.Origin != TextOrigin.Person && add.Audience is not { IsPrivate: true };
        return Report(lesson.Value, old.HeldFor is { } held && inheritsHold ? [held] : audiences, add.TrajectoryId);
    }

    // A client repeats a request whose reply was lost. The old lesson may then be a private copy, whose audience the client passes.
    private SignedLesson? FindRepeated(LessonCommands.Add add, LessonRecord draft, LessonInfo old)
    {
        return state.ListCorrections(old.Id).Find(known => state.Find(known.LessonId)?.Lesson.In(scope) is not null && Matches(known));

        bool Matches(SignedLesson known)
        {
            var copy = new LessonRecord(draft) { Text = Redactor.Apply(draft.Text, known.Audience) };
            return copy.Text == known.Lesson!.Text
                && (add.Audience is not { IsPrivate: false } || add.Audience == (known.HeldFor ?? known.Audience))
                && TriggerRules.Prepare(copy, text => Redactor.Apply(text, known.Audience)) is null
                && (add.Before is null || copy.Before.Equals(known.Lesson.Before));
        }
    }

    private Refusal RefuseOutdated(LessonInfo old)
    {
        var current = old;
        HashSet<string> seen = [];
        while (current.ReplacedBy is { } next && seen.Add(next) && state.Find(next)?.Lesson is { } later && later.In(scope) is not null)
        {
            current = view.Catalog.GetStaged(later, scope, access.Directory);
        }

        var cause = current switch
        {
            _ when current.Stage.Has(StageReasons.Rejected) => $"lesson {current.Id} was taken down. Restore it first, or add a new lesson",
            { ReplacedBy: null } => $"the lesson was replaced by {current.Id}. Edit that version instead",
            _ => "the lesson was replaced by a lesson that is not available here. Add a new lesson instead",
        };
        return new(ErrorCodes.Conflict, $"Nothing was changed: {cause}.");
    }

    // The section decides who receives a lesson. A derived lesson's tools have signatures, which tell them from others with the same name.
    private void KeepKind(LessonRecord rewording, LessonInfo old)
    {
        rewording.Section = old.Section;
        rewording.Causes.AddRange(state.GetReports(old.Id).SelectMany(report => report.Lesson!.Causes).Distinct().Take(PlaybookRules.MaxSources));
        foreach (var tool in rewording.Tools)
        {
            tool.DefinitionHash = old.Tools.FirstOrDefault(known => known.Id == tool.Id)?.DefinitionHash ?? tool.DefinitionHash;
        }
    }

    // A rewording that a rollback has undone would otherwise return beside the new text when the playbook resumes.
    private IEnumerable<string> GetUndoneRewordings(LessonInfo old)
    {
        var id = old.Id;
        while (PlaybookSections.IsFromFeedback(old) && old.ReplacedBy is null && state.Find(id)?.Lesson.ReplacedBy is { } next && !IsProtected(next))
        {
            yield return next;
            id = next;
        }
    }

    private bool MayBeShared(string id)
    {
        var reports = state.GetReports(id);
        return reports.Count == 0 || reports.Exists(report => !report.Audience.IsPrivate);
    }

    // A shorthand belongs to its text, so a correction neither inherits nor overrides one.
    private IEnumerable<LessonTrigger> GetInheritedTriggers(LessonCommands.Add correction, LessonInfo old)
    {
        if (correction.Before is not null || TriggerRules.ReadShorthand(correction.Text) is not [])
        {
            return [];
        }

        var hasTriggers = state.GetReports(old.Id).Exists(report => report.Lesson!.Before.Count > 0);
        return hasTriggers ? old.In(scope)!.Before : [];
    }

    /// <summary>Validates and redacts a copy of a lesson, and returns its reports for the audiences.</summary>
    /// <param name="draft">The lesson, which is not modified.</param>
    /// <param name="audiences">
    /// At least one audience. The first selects the redaction rules, unless any is public. An audience that the caller requested explicitly must be last,
    /// because the scope can refuse only the last audience. The others are narrowed to fit the scope.
    /// </param>
    /// <param name="runIds">The runs in which the lesson was learned. A null is ignored.</param>
    private Reply<LessonEdit> Report(LessonRecord draft, List<Audience> audiences, params string?[] runIds)
    {
        var lesson = draft.Clone();
        var requested = audiences[^1];
        if (scope.Validate(requested, lesson.Origin) is { } denied)
        {
            return denied;
        }

        // A lesson has one text and one id, so the widest audience decides. Publishing passes here too.
        var redactor = new Redactor(audiences.Find(audience => audience.IsPublic) ?? audiences[0]);
        lesson.Text = redactor.Redact("text", lesson.Text);
        var phrases = lesson.AppliesWhen.Select(phrase => redactor.Redact("appliesWhen", VisibleText.Sanitize(phrase)));
        SetPhrases(lesson, phrases.Select(phrase => VisibleText.Sanitize(Truncation.ToBytes(phrase, PlaybookRules.MaxPhraseBytes))));
        if (!PlaybookRules.IsValidText(lesson.Text))
        {
            return new Refusal(ErrorCodes.TooLarge, $"The lesson exceeds {PlaybookRules.MaxTextBytes} bytes after redaction. Shorten it. {redactor.Report}");
        }

        if (TriggerRules.Prepare(lesson, text => redactor.Redact("before", text)) is { } invalid)
        {
            return invalid;
        }

        var writes = audiences.SelectMany(to => Write(lesson, to, runIds)).DistinctBy(write => write.Audience);
        return new LessonEdit([PlaybookRules.GetBulletId(lesson)], audiences.ConvertAll(to => Policy.Limit(to, lesson)), [.. writes], redactor.Report);
    }

    /// <summary>Returns whether an agent wrote the text after reading a web page or a stranger's text.</summary>
    private static bool IsOutside(TextOrigin origin) => origin >= TextOrigin.Web;

    // Only a person can clear an outside origin. An agent's edit or copy keeps it.
    private TextOrigin GetOrigin(TextOrigin source) => scope.Origin != TextOrigin.Person && IsOutside(source) && source > scope.Origin ? source : scope.Origin;

    // Approving signs one report again, so the lesson's copies in other circles stay unapproved.
    // Another author's public lesson is approved as a private copy, so that this peer does not publish it.
    private Reply<LessonEdit> Approve(LessonInfo lesson)
    {
        var reports = state.GetReports(lesson.Id).FindAll(report => scope.Includes(report.Audience, report.Lesson!.Project));
        var held = LessonState.IsHeld(reports) ? reports.FirstOrDefault() : reports.Find(report => report.HeldFor is not null);
        var source = held ?? reports.Find(report => IsOutside(report.Lesson!.Origin));
        if (source is null && PlaybookSections.IsFromFeedback(lesson))
        {
            return Voting.Confirm(lesson);
        }

        if (source is null)
        {
            return new Refusal(ErrorCodes.Conflict, "The lesson needs no approval. Call lessons.pending for the current list.");
        }

        var current = source.Audience.IsPublic && !state.IsOwn(source) ? scope.Private : Policy.OrPrivate(source.Audience, lesson.Id);
        var approved = source.HeldFor ?? current;
        return Report(CopyFor(approved, source), [approved, current]);
    }

    /// <summary>Returns the record that reports a lesson. A known report is signed again only if it changes, because it then needs a new approval.</summary>
    private IEnumerable<LessonWrite> Write(LessonRecord lesson, Audience wanted, params string?[] runIds)
    {
        var id = PlaybookRules.GetBulletId(lesson);

        // Repeating a lesson's text would otherwise change its tools and triggers.
        if (IsProtected(id))
        {
            return [];
        }

        var reports = state.GetReports(id);
        wanted = scope.Confine(wanted);
        var audience = Policy.Limit(wanted, lesson);
        var heldFor = audience == wanted && (lesson.HeldReason.Length == 0 || !audience.IsPrivate) ? null : wanted;
        var known = reports.Find(report => report.Author == state.Self && report.Audience == audience);
        var visible = RestrictTo(audience, lesson);
        var record = known is null ? CreateReport(visible, reports) : UpdateReport(known, visible, heldFor);
        if (record is null)
        {
            return [];
        }

        record.ClearHeldFor();
        if (heldFor is not null)
        {
            record.HeldFor = heldFor.Value;
        }

        SetItems(record.Sources, record.Sources.Union(runIds.OfType<string>()).TakeLast(PlaybookRules.MaxSources));
        return [new(EnvelopeTypes.Lesson, id, record, audience)];
    }

    /// <summary>Returns a copy of a lesson without the details that an audience must not receive.</summary>
    private LessonRecord RestrictTo(Audience audience, LessonRecord lesson)
    {
        var copy = lesson.Clone();
        copy.Sources.Clear();
        if (audience.IsPublic)
        {
            copy.Project = "";
            copy.Source = "";
            copy.Reviewer = "";
            SetItems(copy.Tools, lesson.Tools.Where(tool => access.Tools.Contains(tool.Id)));
        }

        if (copy.Project.Length == 0)
        {
            copy.Files.Clear();
            copy.Location = "";
        }

        return copy;
    }

    private LessonRecord CreateReport(LessonRecord lesson, List<SignedLesson> earlier)
    {
        // The earliest report names the author, so a confirmation is dated after it even if this peer's clock is slow.
        var afterFirst = earlier is [var first, ..] && SignedLesson.ToDate(first.CreatedMs) >= now ? first.CreatedMs + 1 : 0;
        return new(lesson)
        {
            CreatedMs = lesson.CreatedMs > 0 ? lesson.CreatedMs : afterFirst,
            IsConfirmation = earlier.Count > 0 && earlier[0].Author != state.Self,
        };
    }

    /// <summary>Returns a known report with the origin, tools, phrases and triggers of its repetition, or null if they add nothing.</summary>
    private LessonRecord? UpdateReport(SignedLesson known, LessonRecord lesson, Audience? heldFor)
    {
        var old = known.Lesson!;
        var record = new LessonRecord(old) { HeldReason = lesson.HeldReason, TenantId = lesson.TenantId };
        if (ChangesTriggers(old, lesson))
        {
            SetItems(record.Before, lesson.Before);
            record.Origin = GetOrigin(old.Origin);
        }

        var isNewlyHeld = heldFor is not null && heldFor != known.HeldFor;
        if (isNewlyHeld || (lesson.Origin == TextOrigin.Person && (IsOutside(old.Origin) || known.HeldReason is not null)))
        {
            record.Origin = lesson.Origin;
        }

        if (lesson.Tools.Count > 0)
        {
            SetItems(record.Tools, lesson.Tools);
        }

        if (lesson.AppliesWhen.Except(old.AppliesWhen).Any())
        {
            SetPhrases(record, lesson.AppliesWhen.Concat(old.AppliesWhen));
        }

        return isNewlyHeld || !record.Equals(old) ? new(record) { CreatedMs = known.CreatedMs } : null;
    }

    // Triggers block tool calls, so a repetition with an outside origin may replace them only if the known lesson also has an outside origin.
    private static bool ChangesTriggers(LessonRecord old, LessonRecord lesson) =>
        lesson.Before.Count > 0 && !lesson.Before.Equals(old.Before) && (!IsOutside(lesson.Origin) || IsOutside(old.Origin));

    private Reply<LessonEdit> Publish(LessonInfo lesson, Audience audience)
    {
        if (audience.IsPrivate)
        {
            return new Refusal(ErrorCodes.InvalidParams, "Invalid audience 'private': expected 'public' or a circle's name.");
        }

        if (lesson.ReplacedBy is { } replacement)
        {
            return new Refusal(ErrorCodes.Conflict, $"The lesson was replaced by {replacement}. Nothing was shared. Publish the replacement instead.");
        }

        if (GetOwn(lesson.Id).MaxBy(report => report.Lesson!.Tools.Count) is { } own)
        {
            // The checks of an active lesson stay behind, so its copy needs none.
            var copy = new LessonRecord(CopyFor(audience, own)) { Basis = lesson.IsDelivered ? null : own.Lesson!.Basis };
            return Report(copy, [audience]);
        }

        return new Refusal(ErrorCodes.OperationDenied, "This peer did not write the lesson, so it cannot publish it. Call lessons.add to write your own.");
    }

    // A phrase may be the task in which the lesson was learned, so it reaches neither the public nor another circle.
    private LessonRecord CopyFor(Audience audience, SignedLesson report)
    {
        var copy = new LessonRecord(report.Lesson)
        {
            CreatedMs = 0,
            Origin = GetOrigin(report.Lesson!.Origin),
            HeldReason = "",
        };
        var keepsPhrases = !audience.IsPublic && (report.Audience.Owner.Length == 0 || report.Audience.Owner == audience.Owner);
        SetPhrases(copy, keepsPhrases ? copy.AppliesWhen : []);
        return copy;
    }

    private static void SetPhrases(LessonRecord lesson, IEnumerable<string> phrases) =>
        SetItems(lesson.AppliesWhen, phrases.Where(PlaybookRules.IsValidText).Distinct().Take(PlaybookRules.MaxPhrases));

    private static void SetItems<T>(RepeatedField<T> field, IEnumerable<T> items)
    {
        // The items may be a lazy query over the field.
        var copy = items.ToList();
        field.Clear();
        field.AddRange(copy);
    }

    private Reply<LessonRecord> CreateLesson(LessonCommands.Add add)
    {
        var text = VisibleText.Sanitize(add.Text);
        var tools = add.Tools.DistinctBy(tool => tool.Id).Select(tool => new BulletTool { Id = tool.Id, DefinitionHash = tool.DefinitionHash }).ToList();
        var size = Encoding.UTF8.GetByteCount(text);
        if (size > PlaybookRules.MaxTextBytes)
        {
            return new Refusal(ErrorCodes.TooLarge, $"The lesson has {size} bytes, and the maximum is {PlaybookRules.MaxTextBytes}. Shorten it, or split it.");
        }

        if (!PlaybookRules.IsValidText(text))
        {
            return new Refusal(ErrorCodes.InvalidParams, "The lesson has no text. Pass one or two sentences of advice.");
        }

        if (tools.Count > PlaybookRules.MaxTools || !tools.TrueForAll(tool => PlaybookRules.IsValidToolId(tool.Id)))
        {
            return new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid tools: expected at most {PlaybookRules.MaxTools} tool IDs, each a single line of 1 to {PlaybookRules.MaxToolIdBytes} bytes."
            );
        }

        if (Redactor.Validate("tools", string.Join(' ', tools.Select(tool => tool.Id))) is { } disclosure)
        {
            return disclosure;
        }

        return new LessonRecord(CreateLesson(text, add.Project, tools))
        {
            Section = add.IsConvention ? PlaybookSections.Feedback : PlaybookSections.Insights,
            Reviewer = add.Reviewer,
            AppliesWhen = { add.AppliesWhen },
            Before = { (add.Before ?? []).Select(TriggerRules.ToWire) },
        };
    }

    private LessonRecord CreateLesson(string text, string? project, List<BulletTool> tools) =>
        new()
        {
            TaskType = taskType,
            Section = PlaybookSections.Insights,
            Files = { Files.Where(file => project == scope.Project && text.Contains(Path.GetFileName(file), StringComparison.Ordinal)) },
            Text = text,
            Project = PlaybookRules.IsValidProject(project) ? project : "",
            Tools = { tools },
            Origin = scope.Origin,
            TenantId = scope.TenantId,
            Location = Truncation.ToBytes(scope.Location, PlaybookRules.MaxToolIdBytes),
        };

    private List<SignedLesson> GetOwn(string id) => state.GetOwnReports(id, taskType);

    private IEnumerable<string> GetReplaced(string id) => state.GetReports(id).Take(1).SelectMany(report => report.Lesson!.Replaces);
}
