using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Circles;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which lessons each occasion delivers.</summary>
public sealed class LessonSelectorTests
{
    private const string Self = "ada";
    private const string Error = "undefined reference to zstd_compress";
    private const string Advice = "Opening Prompt Failure Triggered Run NetworkTool Feed Reflection Recall";

    private static readonly Occasion[] Occasions =
    [
        new Occasion.Denial(AgentAction.FromCommand("make link")),
        new Occasion.Opening(null),
        new Occasion.Prompt($"Fix the linker's {Error}"),
        new Occasion.Failure(Error, "make"),
        new Occasion.Triggered(AgentAction.FromCommand("make link")),
        new Occasion.Run("build", Tools: ["link"]),
        new Occasion.NetworkTool("peer/link"),
        new Occasion.Feed(null, DateTimeOffset.MinValue, new HashSet<string>()),
        new Occasion.Reflection("build", ["link"]),
        new Occasion.Recall(Error),
    ];

    private readonly LessonCatalog _catalog = new();
    private readonly LessonSelector _selector;
    private readonly ContextBuilder _builder;
    private readonly Audience _team;
    private readonly Audience _client;
    private readonly LessonReader _reader;
    private readonly LessonInfo _lesson;

    public LessonSelectorTests()
    {
        var directory = new FakePeerDirectory(Self, others: PeerRelation.Stranger);
        _team = directory.AddCircle("team", Self).Audience;
        _client = directory.AddCircle("client", Self).Audience;
        _selector = new(_catalog, new(_catalog, directory, new FakeTimeProvider()), directory);
        _builder = new(_selector, _catalog, directory, groups: null!, share: 0, new FakeTimeProvider());
        _reader = new(new(_team) { Project = "shop", OtherCircles = [_client.CircleId!] });
        _lesson = Create($"If the linker reports \"{Error}\", put -lzstd last.") with { Before = [new("make link"), new(Tool: "link")] };
    }

    [Fact]
    public void Table_has_every_occasion() =>
        Assert.Equal(typeof(Occasion).GetNestedTypes().Select(type => type.Name).Order(), Occasions.Select(occasion => occasion.GetType().Name).Order());

    [Theory]
    [InlineData(TextOrigin.Person, $"Denial {Advice}")]
    [InlineData(TextOrigin.Agent, $"Denial {Advice}")]
    [InlineData(TextOrigin.Web, "Opening Prompt Failure Triggered Run NetworkTool Feed Recall")]
    [InlineData(TextOrigin.Stranger, "Recall")]
    [InlineData((TextOrigin)9, "Recall")]
    public async Task Delivery_depends_on_occasion_origin_status_and_audience(TextOrigin origin, string occasions)
    {
        Audience[] visible = [_reader.Scope.Private, _team, Audience.Public];
        foreach (var status in Enum.GetValues<StageReasons>().Except([StageReasons.Disputed]))
        {
            foreach (var audience in visible.Append(_client).Append(Audience.PrivateTo(_client.Owner)))
            {
                var expected = status switch
                {
                    _ when !visible.Contains(audience) => [],
                    StageReasons.None or StageReasons.AwaitsReview => occasions.Split(' '),
                    _ => [],
                };
                var lesson = _lesson with { Origin = origin, Stage = new(status), Audience = audience };
                Assert.Equal($"{status} {audience}: {string.Join(' ', expected)}", $"{status} {audience}: {await DeliverAsync(lesson)}");
            }
        }
    }

    [Fact]
    public async Task Each_caveat_narrows_the_occasions()
    {
        var overridden = _lesson with { Evidence = new() { Observed = new() { IsOverridden = true } } };
        Assert.Equal(Advice, await DeliverAsync(overridden));
        Assert.Equal($"Denial {Advice}", await DeliverAsync(overridden with { Origin = TextOrigin.Person }));
        Assert.Equal($"Denial {Advice}", await DeliverAsync(overridden with { Evidence = overridden.Evidence with { IsConfirmedByPerson = true } }));
        Assert.Equal("Recall", await DeliverAsync(_lesson with { Audience = _reader.Scope.Private, HeldFor = _team }));
        Assert.Equal("", await DeliverAsync(_lesson with { Audience = Audience.Public, Author = "stranger" }));
        Assert.Equal("Prompt Failure Run NetworkTool Feed Reflection Recall", await DeliverAsync(_lesson.Because(StageReasons.Disputed)));
        Assert.Equal("Prompt Failure Run NetworkTool Feed Reflection Recall", await DeliverAsync(_lesson with { Project = "blog" }));
    }

    [Fact]
    public async Task Derived_lesson_reaches_only_its_task_type_and_the_reflector_also_learns_of_a_held_one()
    {
        var derived = _lesson with { IsGenerated = true, TaskType = "build" };
        Assert.Equal("Run Reflection", await DeliverAsync(derived));
        Assert.Equal("Prompt Failure Triggered NetworkTool Feed Recall", await DeliverAsync(derived with { TaskType = "general" }));

        var held = derived with { Audience = _reader.Scope.Private, HeldFor = _team };
        Assert.Equal("Reflection", await DeliverAsync(held.Because(StageReasons.AwaitsPerson, "it may override a check")));
        Assert.Equal("", await DeliverAsync(held.Because(StageReasons.AwaitsPerson) with { Origin = Contracts.Wire.TextOrigin.Stranger }));
    }

    [Fact]
    public async Task Reader_gets_only_the_lessons_that_its_callers_may_read()
    {
        Assert.Empty(await DeliverAsync(_lesson with { Audience = _reader.Scope.Private }, _reader with { AnswersTo = _team }));
        Assert.Empty(await DeliverAsync(_lesson, _reader with { AnswersTo = Audience.Public }));
        Assert.NotEmpty(await DeliverAsync(_lesson, _reader with { AnswersTo = _team }));
        Assert.Equal("Reflection", await DeliverAsync(_lesson.Because(StageReasons.AwaitsReview), _reader with { AnswersTo = _team }));
    }

    [Fact]
    public async Task Trigger_that_another_circle_gave_the_same_text_stops_nothing() =>
        Assert.StartsWith(
            "Opening",
            await DeliverAsync(_lesson with { Origins = [new(_team, Self, "shop"), new(_client, Self, "shop") { Before = _lesson.Before }] }),
            StringComparison.Ordinal
        );

    [Fact]
    public async Task Crowded_opening_has_recurring_traps_and_rules_without_a_trigger()
    {
        var rule = Create("Amounts are cents.");
        var trap = _lesson with { Evidence = new() { Observed = new() { Recurrences = 3 } } };
        var recent = DateTimeOffset.UnixEpoch.AddYears(50);
        Add([rule, trap]);
        Add(Enumerable.Range(0, 75).Select(i => Create($"If job {i} fails, clear its cache.") with { LearntAt = recent }));
        Add(Enumerable.Range(0, 75).Select(i => Create($"Job {i} is slow.") with { LearntAt = recent, Before = [new($"make job{i}")] }));
        Assert.Equal([trap.Text, rule.Text], (await _selector.SelectAsync(_reader, new Occasion.Opening(null))).Select(lesson => lesson.Text));
    }

    [Fact]
    public async Task Offered_tools_share_the_budget()
    {
        Add(Enumerable.Range(0, 1000).Select(i => Create($"Refund rule {i}.") with { Score = 0.9, Tools = [new("refund", "")] }));
        Add([_lesson, Create("Be brief."), Create("Not offered.") with { Before = [new(Tool: "cancel")] }]);
        var texts = (await SelectAsync(new Occasion.Run("build", Tools: ["refund", "link"]), _reader)).Select(lesson => lesson.Text).ToList();
        Assert.Equal([_lesson.Text, "Be brief."], texts.Where(text => !text.StartsWith("Refund", StringComparison.Ordinal)));
        Assert.InRange(texts.Count, 20, 100);
    }

    private LessonInfo Create(string text) =>
        new(text, "insights", text, 0, 0, 0.5, [], 1)
        {
            Author = Self,
            Audience = _team,
            Project = "shop",
        };

    private void Add(IEnumerable<LessonInfo> lessons) => _catalog.Apply(new([.. lessons.Select(lesson => new LessonEntry("build", lesson))], []));

    private async Task<IReadOnlyList<SelectedLesson>> SelectAsync(Occasion occasion, LessonReader reader) =>
        occasion is Occasion.Run run ? (await _builder.BuildAsync(reader, run, conversation: null)).Lessons : await _selector.SelectAsync(reader, occasion);

    private async Task<string> DeliverAsync(LessonInfo lesson, LessonReader? reader = null)
    {
        Add([lesson]);
        var names = new List<string>();
        foreach (var occasion in Occasions)
        {
            if (await SelectAsync(occasion, reader ?? _reader) is [var selected])
            {
                Assert.Equal(lesson.Origin >= TextOrigin.Web, selected.Text.StartsWith("(unapproved: written after", StringComparison.Ordinal));
                names.Add(occasion.GetType().Name);
            }
        }

        return string.Join(' ', names);
    }
}
