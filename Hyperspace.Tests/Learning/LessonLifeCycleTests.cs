using System.Text.Json;
using FsCheck.Xunit;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Learning.Playbooks;
using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Learning.Trajectories;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the decisions about lessons among the three members of a circle, without actors.</summary>
public class LessonLifeCycleTests
{
    private const string Tag = Runs.TaskType;
    private const string Old = "Ask the provider for a single page of results at any time and wait for it.";

    private readonly Member _admin;
    private readonly Member _ada;
    private readonly Member _bob;
    private readonly List<SignedEnvelope> _sent = [];
    private ulong _nowMs = (ulong)Runs.Now.ToUnixTimeMilliseconds();

    public LessonLifeCycleTests() => (_admin, _ada, _bob) = (new Member(this, 1), new Member(this, 2), new Member(this, 3));

    private Member[] Members => [_admin, _ada, _bob];

    [Fact]
    public void Reports_are_confirmations_and_only_explicit_ratings_count()
    {
        var id = _ada.Add("Ask\r\n  twice.");
        _ada.Add("Ask twice.");
        _bob.Add("ASK twice");
        _bob.Run(new LessonCommands.Rate(Tag, id, IsHelpful: true));
        _ada.Run(new LessonCommands.Rate(Tag, id, IsHelpful: true));
        _admin.Run(new LessonCommands.Rate(Tag, id, IsHelpful: false));

        var lesson = Assert.Single(_admin.Playbook.Visible);
        Assert.Equal(("Ask twice.", _ada.Id, 1, 2UL, 1UL), (lesson.Text, lesson.Author, lesson.Confirmations, lesson.Helpful, lesson.Harmful));
        Assert.Equivalent(new LessonRating[] { new(_ada.Id, 1, 0), new(_bob.Id, 1, 0), new(_admin.Id, 0, 1) }, lesson.Ratings, strict: true);
        Assert.Equal(Runs.Now.AddMilliseconds(1), lesson.LearntAt);
    }

    [Theory]
    [InlineData("Ask the provider for a single page of results at any time and wait for it to come.")]
    [InlineData("Ask the provider for a single PAGE of results at any time and wait for it.")]
    public void Nearly_identical_correction_is_not_merged_into_the_old_lesson(string text)
    {
        var old = _ada.Add(Old);
        _admin.Run(new LessonCommands.Rate(Tag, old, IsHelpful: true));
        var correction = _bob.Add(text, old);
        _admin.Run(new LessonCommands.Rate(Tag, correction, IsHelpful: true));

        Assert.All(Members, member => Assert.Equal([text], member.Texts));
        Assert.Equal((LessonStatus.Replaced, correction), (_ada.Playbook.Find(old)!.Status, _ada.Playbook.Find(old)!.ReplacedBy));
        Assert.Equal(correction, _ada.Add(text));
    }

    [Fact]
    public void Editing_an_own_lesson_retracts_the_old_text_and_keeps_earlier_lessons_replaced()
    {
        var id = _bob.Add("Wait 0 s.");
        for (var i = 1; i <= PlaybookRules.MaxReplaced + 2; i++)
        {
            id = _ada.Add($"Wait {i} s.", id);
        }

        Assert.Equal(["Wait 18 s."], _admin.Texts);
        Assert.Equal(["Wait 0 s.", "Wait 18 s."], _admin.State.Playbook.Records.Where(r => r.HasText).Select(r => r.Count.Text).Order());

        // Deleting the correction restores the other member's lesson, but none of the own earlier versions.
        _ada.Run(new LessonCommands.Delete(Tag, id));
        Assert.All(Members, member => Assert.Equal(["Wait 0 s."], member.Texts));
    }

    [Property(MaxTest = 25)]
    public void Corrections_give_the_same_lessons_in_any_order(int seed)
    {
        var (team, random) = (new LessonLifeCycleTests(), new Random(seed));
        var replaced = new HashSet<string>();
        team._ada.Add("Wait 0 s.");
        for (var step = 0; step < 8; step++)
        {
            // A lesson that is already replaced can be chosen, as after a partition. With three texts, corrections return to earlier texts.
            var member = team.Members[random.Next(3)];
            var shared = member.Playbook.Listed.Where(lesson => !lesson.Audience.IsPrivate).ToList();
            var old = shared[random.Next(shared.Count)].Id;

            // A repeated correction has the same id, and is a new report of that lesson.
            replaced.Remove(member.Add($"Wait {random.Next(3)} s.", old));
            replaced.Add(old);
        }

        var records = team._sent.Concat(team._sent).ToArray();
        var expected = Read(records);
        random.Shuffle(records);
        Assert.Equal(JsonSerializer.Serialize(expected.Listed), JsonSerializer.Serialize(Read(records).Listed));
        Assert.NotEmpty(expected.Visible);
        Assert.DoesNotContain(expected.Visible, lesson => replaced.Contains(lesson.Id));

        Playbook Read(IEnumerable<SignedEnvelope> envelopes)
        {
            var reader = new Member(team, 4);
            envelopes.ToList().ForEach(reader.Receive);
            return reader.Playbook;
        }
    }

    [Fact]
    public void Correction_among_strangers_records_replaces_nothing()
    {
        _bob.Add("Wait 60 s.", _ada.Add("Wait 30 s."));
        Assert.Equal(2, _admin.State.BuildPlaybook(AuthorWeights.Uniform(_admin.Id)).Visible.Count);
    }

    [Fact]
    public void Deleting_another_members_lesson_hides_it_only_on_this_peer()
    {
        var id = _ada.Add(Old);
        _bob.Run(new LessonCommands.Delete(Tag, id));
        _admin.Add(Old);
        Assert.Empty(_bob.Playbook.Listed);
        Assert.DoesNotContain(_sent, envelope => envelope.Author.ToString() == _bob.Id);
        Assert.Equal(ErrorCodes.NotFound, _bob.Refuse(new LessonCommands.Rate(Tag, id, IsHelpful: true)));

        // The admin's report remains, so the author has to hide the lesson as well.
        _ada.Run(new LessonCommands.Delete(Tag, id));
        Assert.Empty(_ada.Texts);
        Assert.Equal([Old], _admin.Texts);
    }

    [Fact]
    public void Public_receives_only_explicit_lessons_without_the_project_and_private_tools()
    {
        var add = new LessonCommands.Add(Tag, Old) { Project = "acme", Tools = [new("peer/public", "1"), new("peer/secret", "2")] };
        var id = _ada.Run(add);
        Assert.Equal("acme", _bob.Playbook.Find(id)!.Project);
        Assert.Equal(add.Tools, _bob.Playbook.Find(id)!.Tools);
        Assert.Equal(ErrorCodes.OperationDenied, _bob.Refuse(new LessonCommands.Publish(Tag, id, Audience.Public)));
        Assert.Equal(ErrorCodes.InvalidParams, _bob.Refuse(new LessonCommands.Add(Tag, "Other.") { Replaces = id, Audience = Audience.Public }));

        _ada.Run(new LessonCommands.Publish(Tag, id, Audience.Public));
        Assert.Equal(Audience.Public, _ada.Playbook.Find(id)!.Audience);
        _bob.Run(new LessonCommands.Rate(Tag, id, IsHelpful: true));
        _ada.Add("Written by a model.", id);

        var published = PlaybookDelta.Parser.ParseFrom(Assert.Single(_sent, envelope => envelope.Audience.IsPublic).Payload.Span).Bullets[0];
        Assert.Equal(("", "peer/public"), (published.Project, Assert.Single(published.Tools).Id));
        Assert.Equal(["Written by a model."], _bob.Texts);
    }

    [Fact]
    public void Generated_lesson_can_be_rated_replaced_and_deleted()
    {
        RecordContrast(2, "fetch");
        RecordContrast(2, "search");
        var (first, second) = (_bob.Playbook.Visible[0], _bob.Playbook.Visible[1]);
        _bob.Run(new LessonCommands.Rate(Tag, first.Id, IsHelpful: false));
        Assert.True(_ada.Playbook.Find(first.Id) is { IsGenerated: true, Tools: [{ Id: "peer/fetch" or "peer/search" }], Ratings: [{ Wrong: 1 }] });

        _bob.Add("Omit the mode.", first.Id);
        _bob.Run(new LessonCommands.Delete(Tag, second.Id));
        Assert.Equal(["Omit the mode."], _bob.Texts);
        Assert.Equal([second.Text, "Omit the mode."], _ada.Texts);
    }

    [Fact]
    public void Review_holds_back_new_lessons_and_corrections_of_members_until_an_admin_approves()
    {
        var old = _ada.Add("Earlier.");
        StartReview();
        _ada.Run(new LessonCommands.Rate(Tag, old, IsHelpful: true));
        var (correction, rejected) = (_ada.Add("Corrected.", old), _ada.Add("Rejected."));
        _ada.Run(new LessonCommands.Publish(Tag, rejected, Audience.Public));
        _admin.Add("By the admin.");
        _bob.Add("By the admin.");
        Assert.Equal(["By the admin.", "Earlier."], _bob.Texts);
        Assert.Equal(2, _bob.Playbook.Listed.Count(lesson => lesson.Status == LessonStatus.Pending));
        Assert.Empty(_ada.Editor.RetractCorrected());
        Assert.Equal(["By the admin.", "Corrected.", "Rejected."], _ada.Texts);

        // A modified peer can sign an approval, but the receivers ignore it.
        Assert.Equal(ErrorCodes.OperationDenied, _bob.Refuse(new LessonCommands.Review(Tag, correction, IsApproved: true)));
        _bob.Send(_admin.Editor.Decide(new LessonCommands.Review(Tag, correction, IsApproved: true)).Value!.Changes);
        Assert.DoesNotContain("Corrected.", _admin.Texts);

        _admin.Run(new LessonCommands.Review(Tag, correction, IsApproved: true));
        _admin.Run(new LessonCommands.Review(Tag, rejected, IsApproved: false));
        _ada.Send([.. _ada.Editor.RetractCorrected()]);
        Assert.Equal(["By the admin.", "Corrected."], _bob.Playbook.Listed.Select(lesson => lesson.Text).Order());
        Assert.Equal(ErrorCodes.Conflict, _bob.Refuse(new LessonCommands.Add(Tag, "Rejected.")));

        _ada.Add("Unreviewed.");
        _bob.Directory.SetReview(null, _admin.Id);
        Assert.Equal(["By the admin.", "Corrected.", "Unreviewed."], _bob.Texts);
    }

    [Fact]
    public void Lesson_generated_from_a_members_new_runs_awaits_review_and_an_earlier_lesson_stays_active()
    {
        RecordContrast(2, "fetch");
        var earlier = _bob.Texts;
        StartReview();
        RecordContrast(2, "fetch");
        RecordContrast(2, "search");
        Assert.Equal(earlier, _bob.Texts);

        var pending = Assert.Single(_admin.Playbook.Listed, lesson => lesson.Status == LessonStatus.Pending);
        _admin.Run(new LessonCommands.Review(Tag, pending.Id, IsApproved: true));
        Assert.Contains(pending.Text, _bob.Texts);
    }

    [Fact]
    public void Adding_a_lesson_reuses_the_evaluation_of_the_other_lessons()
    {
        var id = _ada.Add("First.");
        var before = _bob.Playbook;
        _ada.Add("Second.");
        var after = _bob.State.BuildPlaybook(before.Weights, previous: before);
        Assert.Same(before.Find(id), after.Find(id));

        _ada.Run(new LessonCommands.Rate(Tag, id, IsHelpful: true));
        Assert.Equal(1UL, _bob.State.BuildPlaybook(before.Weights, previous: after).Find(id)!.Helpful);
    }

    [Fact]
    public void Rating_an_own_lesson_does_not_withdraw_it_from_review()
    {
        StartReview();
        var circle = _ada.Directory.DefaultAudience;
        var id = _ada.Run(new LessonCommands.Add(Tag, Old) { Audience = Audience.Private });
        _ada.Run(new LessonCommands.Publish(Tag, id, circle));
        Assert.Equal(circle, _ada.Playbook.Find(id)!.Audience);

        _ada.Run(new LessonCommands.Rate(Tag, id, IsHelpful: true));
        Assert.Equal(LessonStatus.Pending, Assert.Single(_admin.Playbook.Listed).Status);
    }

    [Fact]
    public void Correction_for_one_circle_does_not_go_to_the_other_circles_of_the_lesson()
    {
        var id = _ada.Add(Old);
        var other = _ada.Directory.AddCircle("other").Audience;
        _ada.Run(new LessonCommands.Publish(Tag, id, other));
        _sent.Clear();

        _ada.Run(new LessonCommands.Add(Tag, "Corrected.") { Replaces = id, Audience = other });
        Assert.Equal([other], _sent.Select(envelope => envelope.Audience).Distinct());
    }

    [Fact]
    public void Reported_lesson_is_not_pruned_by_runs_on_which_it_had_no_effect()
    {
        var unused = new Reflection([new BulletTag(_ada.Add(Old), BulletEffect.Neutral)], []);
        foreach (var member in Members)
        {
            var circle = member.Directory.DefaultAudience;
            member.Send([(Assert.Single(member.State.Reflect(unused, null, member.Playbook, circle)), circle)]);
        }

        Assert.Equal([Old], _bob.Texts);
        Assert.Null(_bob.State.Playbook.Prune(Tag, _bob.Playbook));
    }

    private void StartReview()
    {
        _nowMs++;
        Array.ForEach(Members, member => member.Directory.SetReview(_nowMs, _admin.Id));
    }

    private SignedEnvelope Seal(int author, string type, IMessage payload, Audience audience) =>
        SignedEnvelope.Seal(Runs.Author(author), type, payload.ToByteArray(), new HybridTime(++_nowMs, 0), audience: audience);

    /// <summary>Gives every member a failed and a successful run that differ in one parameter.</summary>
    private void RecordContrast(int author, string tool)
    {
        foreach (var (reward, mode) in ((int, string)[])[(0, "all"), (1, "any")])
        {
            var run = new Trajectory
            {
                TaskType = Tag,
                Input = "task for " + tool,
                Reward = reward,
                Steps = { Runs.Call("peer/" + tool, $$"""{"mode":"{{mode}}"}""") },
            };
            var stored = Runs.Stored(Seal(author, EnvelopeTypes.Trajectory, run, _admin.Directory.DefaultAudience));
            Array.ForEach(Members, member => member.State = member.State.WithRuns([.. member.State.Runs, stored]));
        }
    }

    private sealed class Member
    {
        private readonly LessonLifeCycleTests _team;
        private readonly int _index;
        private readonly LearningAccess _access;

        public Member(LessonLifeCycleTests team, int index)
        {
            (_team, _index, Id) = (team, index, Runs.Author(index).PeerId.ToString());
            Directory = new FakePeerDirectory(Id);
            Directory.AddCircle("team", [.. Enumerable.Range(1, 3).Select(i => Runs.Author(i).PeerId.ToString())]);
            _access = new LearningAccess(Directory, new LearningPeer.CircleRecorder(), new PublicTools(), ShareMode.Outlines);
            _access.Tools.SetSource(tool => tool == "peer/public");
            State = PlaybookCuratorState.Empty(Tag, Id, new ContrastReflector());
        }

        public string Id { get; }

        public FakePeerDirectory Directory { get; }

        public PlaybookCuratorState State { get; set; }

        public Playbook Playbook => State.BuildPlaybook(AuthorWeights.Uniform(Id), review: new ReviewRules(Id, Directory.Circles));

        public LessonEditor Editor => new(Tag, State.Playbook, Playbook, _access, ProjectScope.Unrestricted);

        /// <summary>The texts that this member's agents receive.</summary>
        public List<string> Texts => [.. Playbook.Visible.Select(lesson => lesson.Text).Order(StringComparer.Ordinal)];

        public string Add(string text, string? replaces = null) => Run(new LessonCommands.Add(Tag, text) { Replaces = replaces });

        public string Run(ILessonCommand command)
        {
            var edit = Editor.Decide(command);
            Assert.Null(edit.Refusal);
            Send(edit.Value!.Changes);
            return edit.Value.Id;
        }

        public string? Refuse(ILessonCommand command) => Editor.Decide(command).Refusal?.Code;

        public void Send(IReadOnlyList<(PlaybookDelta Delta, Audience Audience)> changes)
        {
            foreach (var (delta, audience) in changes)
            {
                var envelope = _team.Seal(_index, EnvelopeTypes.PlaybookDelta, delta, audience);
                Array.ForEach(audience.IsPrivate ? [this] : _team.Members, member => member.Receive(envelope));
                _team._sent.AddRange(audience.IsPrivate ? [] : [envelope]);
            }
        }

        public void Receive(SignedEnvelope envelope)
        {
            State = State.Add(envelope, out var refusal);
            Assert.Null(refusal);
        }
    }
}
