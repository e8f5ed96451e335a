using Hyperspace.Actors.Learning.Reflectors;
using Hyperspace.Actors.Learning.Trajectories;
using Hyperspace.Actors.Replication;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>Generates lessons from runs, and keeps them from contradicting reported lessons.</summary>
public static class GeneratedLessons
{
    // One author cannot outweigh the others by recording many runs.
    private const int MaxRunsPerAuthor = 10;

    /// <summary>
    /// Returns true if a lesson is generated and an active reported lesson is about the same tool. Free text cannot be checked for agreement, so any reported
    /// lesson that names the tool takes precedence.
    /// </summary>
    /// <param name="lesson">The lesson to check.</param>
    /// <param name="others">The other lessons. They are enumerated only if the lesson is generated.</param>
    public static bool IsOverruled(BulletView lesson, IEnumerable<BulletView> others)
    {
        if (!lesson.IsGenerated)
        {
            return false;
        }

        // Every generated lesson has the tool's name as its second word. People usually omit the MCP server's prefix.
        var name = lesson.Text.Split(' ', ';')[1].TrimEnd('.').Split('.')[^1];
        return others.Any(other =>
            other is { IsGenerated: false, Status: LessonStatus.Active }
            && (other.Text.Contains(name, StringComparison.OrdinalIgnoreCase) || other.Tools.Any(a => lesson.Tools.Any(b => a.Id == b.Id)))
        );
    }

    /// <summary>Returns the lessons that runs support. A lesson quotes its runs, so the runs of different scopes are not compared.</summary>
    /// <param name="taskType">The task type.</param>
    /// <param name="runs">The runs, best first.</param>
    /// <param name="getWeight">Returns an author's weight in the score, from 0 to 1.</param>
    internal static IEnumerable<BulletView> Derive(string taskType, IEnumerable<StoredTrajectory> runs, Func<string, double> getWeight) =>
        runs.GroupBy(run => run.Audience.Owner)
            .SelectMany(owned => ContrastReflector.Reflect([.. owned]))
            .GroupBy(bullet => PlaybookRules.ComputeBulletId(taskType, bullet.Section, bullet.Text))
            .Select(same => Describe(same.Key, [.. same.OrderBy(bullet => bullet.Helpful.Min(run => run.Time))], getWeight));

    private static BulletView Describe(string id, List<DerivedBullet> bullets, Func<string, double> getWeight)
    {
        var (helpful, harmful) = (GetAuthors(bullet => bullet.Helpful), GetAuthors(bullet => bullet.Harmful));
        var score = PlaybookRules.GetScore(helpful.Sum(getWeight), harmful.Sum(getWeight));
        var runs = FairShare.Order(bullets.SelectMany(GetRuns).Distinct(), StoredTrajectory.BestFirst, run => run.Author);
        var sources = runs.Take(PlaybookRules.MaxSources).Select(run => run.Id).Order(StringComparer.Ordinal).ToArray();
        var origins = bullets.Select(GetOrigin).DistinctBy(origin => origin.Audience).ToArray();
        return new(id, bullets[0].Section, bullets[0].Text, (ulong)helpful.Count, (ulong)harmful.Count, score, sources, helpful.Union(harmful).Count())
        {
            LearntAt = SignedLesson.ToDate(bullets[0].Helpful.Min(run => run.Time.WallMs)),
            Author = origins[0].Author,
            Audience = origins[0].Audience,
            Origins = origins.Length > 1 ? origins : [],
            Tools = bullets.SelectMany(bullet => bullet.ToolIds).Distinct().Take(PlaybookRules.MaxTools).Select(tool => new LessonTool(tool, "")).ToArray(),
            IsGenerated = true,
        };

        List<string> GetAuthors(Func<DerivedBullet, IEnumerable<StoredTrajectory>> select) =>
            [.. bullets.SelectMany(select).GroupBy(run => run.Author, run => run.Author).SelectMany(author => author.Take(MaxRunsPerAuthor))];
    }

    private static IEnumerable<StoredTrajectory> GetRuns(DerivedBullet bullet) => bullet.Helpful.Concat(bullet.Harmful).Concat(bullet.Context);

    private static LessonOrigin GetOrigin(DerivedBullet bullet)
    {
        var first = bullet.Helpful.MinBy(run => run.Time)!;
        return new(GetRuns(bullet).All(run => run.Audience == first.Audience) ? first.Audience : Audience.PrivateTo(first.Audience.Owner), first.Author, null);
    }
}
