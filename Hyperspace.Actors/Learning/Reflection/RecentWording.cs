using System.Text;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>The free text that agents recently passed to tools. A tool can store it, and echo it in another task. This type is not thread-safe.</summary>
internal sealed class RecentWording
{
    private readonly StringBuilder _text = new();

    /// <summary>Adds the arguments of a run's successful calls.</summary>
    public void Add(TrajectoryCommands.Record run)
    {
        var values = run.Steps.Where(step => step.Ok).SelectMany(step => RunValues.Read(step.Input));
        _text.AppendJoin(' ', values.Select(value => value.Value).Where(value => EchoFilter.GetLetters(value).Length >= EchoFilter.LongPassageLetters));
        _text.Remove(0, Math.Max(0, _text.Length - ReflectionLimits.MaxRecentWording));
    }

    /// <summary>Returns a filter for the text so far.</summary>
    public EchoFilter CreateFilter()
    {
        var filter = new EchoFilter(EchoFilter.LongPassageLetters);
        filter.Add(_text.ToString());
        return filter;
    }
}
