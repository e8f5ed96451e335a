using System.Globalization;
using System.Text;
using System.Text.Json;
using Hyperspace.Benchmarks.Loop;

namespace Hyperspace.Benchmarks.Scale;

/// <summary>The state of the process at one checkpoint during ingestion, after every task type was queried.</summary>
/// <param name="Records">The number of records ingested so far.</param>
/// <param name="PerSecond">The records ingested per second since the previous checkpoint.</param>
/// <param name="WorkingSetMiB">The resident memory, in MiB.</param>
/// <param name="HeapMiB">The size of the managed heap after a garbage collection, in MiB.</param>
/// <param name="FileMiB">The size of the record database, in MiB.</param>
internal sealed record ScalePoint(int Records, double PerSecond, double WorkingSetMiB, double HeapMiB, double FileMiB);

/// <summary>The results of a <see cref="ScaleScenario"/>.</summary>
/// <param name="TaskTypes">The number of task types that the records belong to.</param>
/// <param name="Points">The checkpoints taken during ingestion.</param>
/// <param name="Figures">The remaining measurements.</param>
internal sealed record ScaleReport(int TaskTypes, IReadOnlyList<ScalePoint> Points, IReadOnlyList<Figure> Figures)
{
    private static readonly JsonSerializerOptions CamelCase = new(JsonSerializerDefaults.Web);

    public string ToJson() => JsonSerializer.Serialize(this, CamelCase);

    public string ToMarkdown()
    {
        var text = new StringBuilder(
            $"| records of {TaskTypes:N0} task types | records/s | managed heap, MiB | working set, MiB | runs.db, MiB |\n|--:|--:|--:|--:|--:|\n"
        );
        foreach (var p in Points)
        {
            text.Append(CultureInfo.InvariantCulture, $"| {p.Records:N0} | {p.PerSecond:N0} | {p.HeapMiB:N0} | {p.WorkingSetMiB:N0} | {p.FileMiB:N0} |\n");
        }

        return text.Append('\n').Append(new FigureReport(Figures).ToMarkdown()).ToString();
    }
}
