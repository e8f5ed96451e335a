using System.Text;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>The free text that agents recently passed to tools. A tool can store it, and echo it in another task. This type is not thread-safe.</summary>
internal sealed class RecentWording
{
    // Only letters are compared, so they are extracted once.
    private readonly StringBuilder _letters = new();

    /// <summary>Adds the arguments of a run's successful calls.</summary>
    public void Add(TrajectoryCommands.Record run)
    {
        var values = run.Steps.Where(step => step.Ok).SelectMany(step => RunValues.Read(step.Input));
        var texts = values.Select(value => EchoFilter.GetLetters(EchoFilter.Decode(value.Value)));
        _letters.AppendJoin("", texts.Where(letters => letters.Length >= EchoFilter.LongPassageLetters));
        _letters.Remove(0, Math.Max(0, _letters.Length - ReflectionLimits.MaxRecentWording));
    }

    /// <summary>Returns a filter for the text so far.</summary>
    public EchoFilter CreateFilter()
    {
        var filter = new EchoFilter(EchoFilter.LongPassageLetters);
        filter.AddLetters(_letters.ToString());
        return filter;
    }
}
