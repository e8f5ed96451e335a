namespace Hyperspace.Tests.Learning;

/// <summary>Predicts the lessons of Ada's agent from the requests alone. Circles have numbers, and 0 stands for none.</summary>
internal sealed class PlaybookModel
{
    private readonly Dictionary<int, HashSet<string>> _freezes = [];
    private readonly HashSet<int> _suspensions = [];

    public int Circle { get; set; }

    public List<Lesson> Lessons { get; } = [];

    /// <summary>The moments without a freeze or a suspension, to which a rollback can return.</summary>
    public List<Moment> Past { get; } = [];

    public bool IsFrozen => _freezes.Count > 0;

    public bool IsSuspended => _suspensions.Count > 0;

    public IEnumerable<Lesson> Visible => Lessons.Where(lesson => Circle == 0 ? lesson.IsAdas : lesson.Circle == 0 || lesson.Circle == Circle);

    public IEnumerable<Lesson> Delivered =>
        Visible.Where(lesson => lesson.IsInUse && !(lesson.IsFromFeedback && IsSuspended) && _freezes.Values.All(kept => kept.Contains(lesson.Id)));

    private HashSet<string> Present => [.. Lessons.Where(lesson => lesson.IsInUse || !lesson.IsFromFeedback).Select(lesson => lesson.Id)];

    public void Remember(DateTimeOffset now) => Past.AddRange(IsFrozen || IsSuspended ? [] : [new Moment(now, Present)]);

    public void Suspend() => _suspensions.Add(Circle);

    public void Freeze(Moment? past, bool byAda)
    {
        if (past is not null)
        {
            Resume(byAda);
        }

        _freezes.TryAdd(Circle, past?.Lessons ?? Present);
    }

    // A teammate knows only the circle's controls.
    public void Resume(bool byAda)
    {
        foreach (var circle in _suspensions.Union(_freezes.Keys).Where(circle => byAda || circle == Circle).ToList())
        {
            _freezes.Remove(circle);
            _suspensions.Remove(circle);
        }
    }

    internal sealed record Moment(DateTimeOffset At, HashSet<string> Lessons);

    internal sealed record Lesson(string Id, string Text, int Circle, bool IsAdas)
    {
        public bool IsFromFeedback { get; init; }

        public bool IsAboutTool { get; init; }

        public bool IsApproved { get; set; }

        public bool IsDown { get; set; }

        public bool IsInUse => IsApproved && !IsDown;
    }
}
