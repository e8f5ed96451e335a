using System.Text.Json.Nodes;
using Hyperspace.Actors.Guard;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Benchmarks.Lessons;

/// <summary>Measures how many lessons redaction changes, and prints each change for inspection.</summary>
internal static class RedactionPart
{
    /// <summary>Redacts the benchmark's lessons, and the <c>text</c> of each line of the <c>lessons.jsonl</c> files under a folder.</summary>
    public static IReadOnlyList<Figure> Run(DirectoryInfo? data, Action<string> progress)
    {
        var lines = (data?.GetFiles("lessons.jsonl", SearchOption.AllDirectories) ?? []).SelectMany(file => File.ReadLines(file.FullName));
        List<string> lessons = [.. LessonData.Lessons.Select(lesson => lesson.Text), .. lines.Select(line => (string)JsonNode.Parse(line)!["text"]!)];
        return [Measure("a circle", Audience.ForCircle(new string('0', 64)), 0.5), Measure("the public", Audience.Public, null)];

        Figure Measure(string name, Audience audience, double? goal)
        {
            var changed = lessons.Select(text => (Old: text, New: Redactor.Apply(text, audience))).Where(text => text.Old != text.New).ToList();
            changed.ForEach(text => progress($"For {name}:\n- {text.Old}\n+ {text.New}"));
            return new Figure($"Lessons changed for {name} ({changed.Count} of {lessons.Count})", 100.0 * changed.Count / lessons.Count, "%", AtMost: goal);
        }
    }
}
