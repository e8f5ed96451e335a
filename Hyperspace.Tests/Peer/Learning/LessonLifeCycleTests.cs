using System.Text.Json;
using Google.Protobuf;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Learning.Trajectories;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests the decisions about lessons among the members of a circle, with real record stores and without actors. The laptop is Ada's.</summary>
public sealed class LessonLifeCycleTests : IDisposable
{
    private const string Tag = Runs.TaskType;
    private const string Old = "Ask the provider for a single page of results.";

    private readonly FakeTimeProvider _time = new(Runs.Now);
    private readonly List<SignedEnvelope> _sent = [];
    private readonly List<Member> _members;
    private readonly Member _admin;
    private readonly Member _ada;
    private readonly Member _bob;
    private readonly Member _laptop;

    public LessonLifeCycleTests() => _members = [_admin = new(this, 1), _ada = new(this, 2), _bob = new(this, 3), _laptop = new(this, 4)];

    private Audience Circle => _admin.Directory.DefaultAudience;

    public void Dispose() => _members.ForEach(member => member.Dispose());

    [Fact]
    public async Task Repeated_report_is_a_confirmation_only_if_another_person_makes_it()
    {
        var id = await _ada.AddAsync("Ask\r\n  twice.");
        await _ada.AddAsync("Ask twice.");
        await _laptop.AddAsync("Ask twice.");
        await _bob.AddAsync("Ask twice");

        var lesson = _admin.Get(id);
        Assert.Equal(("Ask twice.", _ada.Id, 1, 0UL, 3), (lesson.Text, lesson.Author, lesson.Evidence.Confirmations, lesson.Helpful, _sent.Count));
    }

    [Fact]
    public async Task Backdated_copy_does_not_take_over_the_authorship()
    {
        var id = await _ada.AddAsync(Old);
        var copy = new LessonRecord(_sent[0].TryParse(LessonRecord.Parser)) { CreatedMs = 1 };
        await _bob.Records.PublishAsync(_bob.Records.Sign(EnvelopeTypes.Lesson, copy.ToByteArray(), Circle, id));
        await SyncAsync();

        Assert.All(_members, member => Assert.Equal(_ada.Id, member.Get(id).Author));
    }

    [Fact]
    public async Task Each_person_has_one_vote_and_the_authors_devices_have_none()
    {
        var (adas, bobs) = (await _ada.AddAsync(Old), await _bob.AddAsync("Retry."));
        for (var i = 0; i < 3; i++)
        {
            await _ada.RateAsync(adas, true);
            await _bob.RateAsync(adas, false);
            await _ada.RateAsync(bobs, false);
            await _laptop.RateAsync(bobs, true);
        }

        // A modified peer sends the vote that an honest author keeps private.
        await _laptop.SendAsync(new LessonVote { LessonId = adas, Verdict = LessonVerdict.Helpful });

        Assert.All(_members, member => Assert.Equal([new LessonRating(_bob.Id, 0, 1)], member.Get(adas).Evidence.Ratings));
        Assert.All(_members, member => Assert.Equal([new LessonRating(_laptop.Id, 1, 0)], member.Get(bobs).Evidence.Ratings));
        Assert.Equal(["Retry.", Old], await _admin.GetPlaybookAsync());
        Assert.Equal(2, _sent.Count(record => record.Type == EnvelopeTypes.Lesson));
    }

    [Fact]
    public async Task Authors_wrong_rating_ranks_the_lesson_last_only_on_that_peer()
    {
        var id = await _ada.AddAsync(Old);
        await _ada.RateAsync(id, false);

        Assert.Equal((true, false, 0UL), (_ada.Get(id).Stage.Has(StageReasons.Disputed), _bob.Get(id).Stage.Has(StageReasons.Disputed), _ada.Get(id).Harmful));
    }

    [Fact]
    public async Task Two_people_demote_a_lesson_until_a_vote_changes_or_an_admin_restores_it()
    {
        var id = await _ada.AddAsync(Old);
        await _bob.RateAsync(id, false);
        await _admin.RateAsync(id, false);
        Assert.All(_members, member => Assert.Equal(("outvoted", 0), (member.Get(id).Stage.ReasonName, member.Texts.Count)));

        await _bob.RateAsync(id, true);
        Assert.Equal([Old], _ada.Texts);

        await _bob.RateAsync(id, false);
        await _admin.Moderation.RuleAsync(Circle.Value, [id], restores: true);
        await SyncAsync();
        Assert.All(_members, member => Assert.True(member.Get(id) is { Stage.Reasons: StageReasons.None, Harmful: 2 }));
    }

    [Fact]
    public async Task Teammates_receive_either_a_lesson_or_its_correction_as_the_votes_decide()
    {
        var old = await _ada.AddAsync(Old);
        await _bob.AddAsync(Old);
        var correction = await _bob.AddAsync("Ask for all pages.", old);
        await _bob.RateAsync(correction, true);
        Assert.Equal(["Ask for all pages."], _bob.Texts);
        Assert.Equal(["Ask for all pages."], _ada.Texts);

        await _admin.RateAsync(old, true);
        Assert.Equal([Old], _ada.Texts);
        await _admin.RateAsync(old, false);
        Assert.Equal(["Ask for all pages."], _ada.Texts);

        await _ada.RateAsync(correction, true);
        Assert.All(_members, member => Assert.Equal(("retired", correction), (member.Get(old).Stage.Status, member.Get(old).ReplacedBy)));
        Assert.Equal(correction, await _ada.AddAsync("Ask for all pages."));
    }

    [Fact]
    public async Task Author_gets_a_lesson_back_by_rating_its_correction_as_wrong()
    {
        var old = await _ada.AddAsync(Old);
        await _ada.RateAsync(await _bob.AddAsync("Ask for all pages.", old), false);

        Assert.Equal([Old], _admin.Texts);
        Assert.Equal(["Ask for all pages."], _bob.Texts);
    }

    [Fact]
    public async Task Editing_an_own_lesson_retracts_the_old_text_and_keeps_earlier_lessons_replaced()
    {
        var id = await _bob.AddAsync("Wait 0 s.");
        for (var i = 1; i <= PlaybookRules.MaxReplaced + 2; i++)
        {
            id = await _admin.AddAsync($"Wait {i} s.", id);
        }

        Assert.Equal(["Wait 18 s."], _ada.Texts);
        Assert.Equal(2, _ada.Store.List([EnvelopeTypes.Lesson]).Count);

        // Deleting the correction restores the other member's lesson, but none of the own earlier versions.
        await _admin.RunAsync(new LessonCommands.Delete(Tag, id));
        Assert.All(_members, member => Assert.Equal(["Wait 0 s."], member.Texts));
    }

    [Fact]
    public async Task Linked_device_corrects_and_retracts_lessons_and_another_member_cannot()
    {
        var (first, second) = (await _ada.AddAsync("First."), await _ada.AddAsync("Second."));
        await _bob.SendAsync(new LessonVote { LessonId = second, Retracts = { _sent[1].Id } });
        Assert.Equal(["First.", "Second."], _admin.Texts);

        // Ada's first device is offline.
        _members.Remove(_ada);
        await _laptop.AddAsync("Corrected.", first);
        await _laptop.RunAsync(new LessonCommands.Delete(Tag, second));
        Assert.Equal(["Corrected."], _bob.Texts);

        _members.Add(_ada);
        await SyncAsync();
        Assert.Single(_bob.Store.List([EnvelopeTypes.Lesson]));
        await _ada.AddAsync("Second.");
        Assert.All(_members, member => Assert.Equal(["Corrected.", "Second."], member.Texts));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Incremental_view_is_the_same_for_any_order_of_records(int seed)
    {
        var random = new Random(seed);
        for (var step = 0; step < 30; step++)
        {
            var (member, text) = (_members[random.Next(4)], $"Wait {random.Next(3)} s.");
            var shared = member.Catalog.GetAll().Where(entry => !entry.Audience.IsPrivate).ToList();
            var id = shared.Count == 0 ? null : shared[random.Next(shared.Count)].Id;
            await member.RunAsync(
                (id is null ? 0 : random.Next(8)) switch
                {
                    0 => new LessonCommands.Add(Tag, text),
                    1 => new LessonCommands.Delete(Tag, id!),
                    2 or 3 when member.Get(id!).ReplacedBy is null => new LessonCommands.Add(Tag, text) { Replaces = id },
                    var kind => new LessonCommands.Rate(Tag, id!, kind % 2 == 0),
                }
            );
        }

        var shuffled = _sent.Concat(_sent).ToArray();
        random.Shuffle(shuffled);
        var expected = await ReadAsync([
            [.. _sent],
        ]);
        Assert.Contains("Wait", expected, StringComparison.Ordinal);
        Assert.Equal(expected, await ReadAsync(shuffled.Chunk(1)));

        async Task<string> ReadAsync(IEnumerable<SignedEnvelope[]> batches)
        {
            using var reader = new Member(this, 5);
            foreach (var batch in batches)
            {
                await reader.ReceiveAsync(batch);
            }

            return JsonSerializer.Serialize(reader.Catalog.Find("").Cast<LessonEntry>());
        }
    }

    [Fact]
    public async Task Deleting_another_members_lesson_hides_it_only_on_this_peer()
    {
        var id = await _ada.AddAsync(Old);
        await _bob.RunAsync(new LessonCommands.Delete(Tag, id));
        Assert.Single(_sent);
        await _bob.SendAsync(new LessonVote { LessonId = id, IsHidden = true });
        Assert.Equal([Old], _admin.Texts);
        await _admin.AddAsync(Old);
        Assert.Empty(_bob.Catalog.GetAll());
        Assert.Equal(ErrorCodes.NotFound, _bob.Refuse(new LessonCommands.Rate(Tag, id, IsHelpful: true)));

        // The admin's report remains, so the author has to hide the lesson as well.
        await _ada.RunAsync(new LessonCommands.Delete(Tag, id));
        Assert.Empty(_ada.Texts);
        Assert.Equal([Old], _admin.Texts);
    }

    [Fact]
    public async Task Public_receives_only_explicit_lessons_without_the_project_and_private_tools()
    {
        var add = new LessonCommands.Add(Tag, Old) { Project = "acme", Tools = [new("peer/public", "1"), new("peer/secret", "2")] };
        var id = await _ada.RunAsync(add);
        Assert.Equal("acme", _bob.Get(id).Project);
        Assert.Equal(add.Tools, _bob.Get(id).Tools);
        Assert.Equal(ErrorCodes.OperationDenied, _bob.Refuse(new LessonCommands.Publish(Tag, id, Audience.Public)));
        Assert.Equal(ErrorCodes.InvalidParams, _bob.Refuse(new LessonCommands.Add(Tag, "Other.") { Replaces = id, Audience = Audience.Public }));

        await _ada.RunAsync(new LessonCommands.Publish(Tag, id, Audience.Public));
        Assert.Equal(Audience.Public, _ada.Get(id).Audience);
        await _bob.RateAsync(id, true);
        var correction = new LessonCommands.Add(Tag, "Written by a model.") { Replaces = id };
        Assert.Equal(ErrorCodes.InvalidParams, _ada.Refuse(correction));
        await _ada.RunAsync(correction with { Audience = Circle });

        var published = Assert.Single(_sent, envelope => envelope.Audience.IsPublic).TryParse(LessonRecord.Parser)!;
        Assert.Equal(("", "peer/public"), (published.Project, Assert.Single(published.Tools).Id));
        Assert.Equal(["Written by a model."], _bob.Texts);
    }

    [Fact]
    public async Task Takedown_also_hides_the_public_copy()
    {
        var id = await _ada.AddAsync(Old);
        await _ada.RunAsync(new LessonCommands.Publish(Tag, id, Audience.Public));
        await _admin.Moderation.RuleAsync(Circle.Value, [id], restores: false);
        await SyncAsync();

        Assert.Empty(_bob.Catalog.GetAll());
    }

    [Fact]
    public async Task Old_lesson_stays_with_the_team_until_its_correction_is_approved()
    {
        var old = await _ada.AddAsync("Earlier.");
        await _admin.Moderation.ApproveCurrentAsync(Circle.Value);
        await SyncAsync();
        _members.ForEach(member => member.SetAuthors(authors => authors with { IsReviewed = true }));
        await _ada.RateAsync(old, true);
        var correction = await _ada.AddAsync("Corrected.", old);
        Assert.Equal(("Earlier.", "Corrected.", "awaits-review"), (_bob.Texts.Single(), _ada.Texts.Single(), _ada.Get(correction).Stage.ReasonName));

        await _admin.Moderation.ApproveAsync(Circle.Value, [_sent[^1].Id]);
        await SyncAsync();
        Assert.Equal(("Corrected.", StageReasons.None), (_bob.Catalog.GetAll().Single().Text, _ada.Get(correction).Stage.Reason));
    }

    [Fact]
    public async Task Readers_ratings_stay_private()
    {
        var (first, second) = (await _ada.AddAsync("First."), await _ada.AddAsync("Second."));
        _bob.SetAuthors(authors =>
            authors with
            {
                Writers = authors.Writers.Except([_bob.Id]).ToHashSet(),
                Readers = new HashSet<string> { _bob.Id },
            }
        );
        await SyncAsync();

        await _bob.RateAsync(first, true);
        await _bob.RateAsync(second, false);

        Assert.Equal((1UL, 1UL, 2, 2), (_bob.Get(first).Helpful, _bob.Get(second).Harmful, _bob.Texts.Count, _sent.Count));
    }

    [Fact]
    public async Task Correction_for_one_circle_leaves_the_lesson_active_in_another()
    {
        var id = await _ada.AddAsync(Old);
        var other = _ada.Directory.AddCircle("other").Audience;
        _ada.SetAuthors(authors => authors);
        await _ada.RunAsync(new LessonCommands.Publish(Tag, id, other));
        _sent.Clear();

        await _ada.RunAsync(new LessonCommands.Add(Tag, "Corrected.") { Replaces = id, Audience = other });

        Assert.Equal([other], _sent.Select(envelope => envelope.Audience).Distinct());
        Assert.Equal((StageReasons.None, Circle), (_ada.Get(id).Stage.Reason, _ada.Get(id).Audience));
    }

    [Theory]
    [InlineData(true, true, "active", false)]
    [InlineData(true, false, "active", false)]
    [InlineData(false, null, "active", true)]
    [InlineData(false, false, "retired", true)]
    public async Task Votes_decide_the_status_on_every_member(bool helpedBob, bool? helpedAdmin, string status, bool isDisputed)
    {
        var id = await _ada.AddAsync(Old);
        await _bob.RateAsync(id, helpedBob);
        if (helpedAdmin is { } helped)
        {
            await _admin.RateAsync(id, helped);
        }

        Assert.All(_members, member => Assert.Equal((status, isDisputed), (member.Get(id).Stage.Status, member.Get(id).Stage.Has(StageReasons.Disputed))));
    }

    [Theory]
    [InlineData(TextOrigin.Person, false)]
    [InlineData(TextOrigin.Web, false)]
    [InlineData(TextOrigin.Stranger, true)]
    public void Lesson_for_the_circle_is_held_only_after_a_strangers_text(TextOrigin origin, bool isHeld)
    {
        var scope = new ProjectScope(Circle) { Origin = origin };
        var write = Assert.Single(_ada.Edit(editor => editor.Decide(new LessonCommands.Add(Tag, Old)), scope).Value!.Written);
        Assert.Equal(isHeld ? Audience.PrivateTo(Circle.Owner) : Circle, write.Audience);
    }

    // Each member does what its curator would: it withdraws obsolete reports.
    private async Task SyncAsync()
    {
        _time.Advance(TimeSpan.FromMilliseconds(1));
        for (var count = -1; count < _sent.Count; )
        {
            count = _sent.Count;
            foreach (var member in _members)
            {
                await member.ReceiveAsync([.. _sent]);
                await member.Edit(editor => editor.WithdrawObsolete()).PublishAsync(member.Records);
            }
        }
    }

    private sealed class Member : IDisposable
    {
        private static readonly string[] Ids = [.. Enumerable.Range(0, 6).Select(i => Runs.Author(i).PeerId.ToString())];

        private readonly LessonLifeCycleTests _team;
        private readonly LearningAccess _access;

        public Member(LessonLifeCycleTests team, int index)
        {
            (_team, Id) = (team, Ids[index]);
            Directory = new FakePeerDirectory(Id) { People = { [Ids[4]] = Ids[2] } };
            Directory.AddCircle("team", Ids);
            Store = new RecordStore(SqliteFile.InMemory, Id, team._time);
            Records = new RecordExchange(Store, Runs.Author(index), new HybridClock(team._time), team._time, NullLogger.Instance);
            Records.Published += record => team._sent.AddRange(record.Audience.IsPrivate ? [] : [record]);
            SetAuthors(authors => authors);
            View = new LessonProjection(
                Id,
                Store,
                Records,
                Directory,
                Catalog,
                new OutcomeLog(Id, Records, team._time, NullLogger.Instance),
                NullLogger.Instance
            );
            _access = new LearningAccess(Directory, new FakeTools { Public = { "peer/public" } }, ShareMode.Outlines);
        }

        public string Id { get; }

        public FakePeerDirectory Directory { get; }

        public RecordStore Store { get; }

        public RecordExchange Records { get; }

        public LessonCatalog Catalog { get; } = new();

        public LessonProjection View { get; }

        public CircleModeration Moderation => new(Id, Store, Records);

        /// <summary>The texts that this member's agents receive.</summary>
        public List<string> Texts =>
            [
                .. Catalog
                    .GetAll(Tag)
                    .Where(entry => entry is LessonEntry { Lesson.IsDelivered: true })
                    .Select(entry => entry.Text)
                    .Order(StringComparer.Ordinal),
            ];

        public async Task<IEnumerable<string>> GetPlaybookAsync()
        {
            var selector = new LessonSelector(Catalog, new(Catalog, Directory, _team._time), Directory);
            return (await selector.FindAsync(new(ProjectScope.Unrestricted), new(Tag), default)).Advice.Select(lesson => lesson.Text);
        }

        public LessonInfo Get(string id) => ((LessonEntry)Catalog.Find(id).Single()).Lesson;

        public void SetAuthors(Func<CircleAuthors, CircleAuthors> change) =>
            Records.SetCircles(
                Directory.Circles.Select(c =>
                    change(
                        new CircleAuthors(c.Id)
                        {
                            Writers = c.Members,
                            Admins = new HashSet<string> { Ids[1] },
                        }
                    )
                )
            );

        public T Edit<T>(Func<LessonEditor, T> decide, ProjectScope? scope = null) =>
            View.Read(state => decide(new(Tag, state, View, _access, scope ?? ProjectScope.Unrestricted, _team._time.GetUtcNow())));

        public string? Refuse(ILessonCommand command) => Edit(editor => editor.Decide(command)).Refusal?.Code;

        public Task<string> AddAsync(string text, string? replaces = null) => RunAsync(new LessonCommands.Add(Tag, text) { Replaces = replaces });

        public Task<string> RateAsync(string id, bool isHelpful) => RunAsync(new LessonCommands.Rate(Tag, id, isHelpful));

        public Task<string> RunAsync(ILessonCommand command) => SaveAsync(Edit(editor => editor.Decide(command)).Value!);

        public Task<string> SendAsync(LessonVote vote) =>
            SaveAsync(new([], [], [new(EnvelopeTypes.LessonVote, SignedLesson.GetVoteSlot(vote.LessonId), vote, _team.Circle)]));

        public async Task ReceiveAsync(SignedEnvelope[] records)
        {
            Store.Import([.. records.Where(record => !record.Audience.IsPublic)]);
            View.AddPublic(records);
            Assert.True(await View.WaitAsync());
        }

        public void Dispose()
        {
            Records.Dispose();
            Store.Dispose();
        }

        private async Task<string> SaveAsync(LessonEdit edit)
        {
            Assert.Null((await edit.PublishAsync(Records)).Refusal);
            await _team.SyncAsync();
            return edit.Ids is [var id] ? id : "";
        }
    }
}
