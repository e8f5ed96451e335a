using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.CommandLine;

/// <summary>A folder with a table of questions and a prompt, in which a user runs <c>hyperspace batch</c> and edits the results.</summary>
internal sealed class BatchFolder : IDisposable
{
    public const string TaskType = "desk-triage";

    private readonly string _root = Directory.CreateTempSubdirectory("batch-test-").FullName;

    public BatchFolder(params string[] topics)
    {
        Path = Directory.CreateDirectory(System.IO.Path.Combine(_root, "desk")).FullName;
        Write("triage.txt", "Route the question.");
        WriteTable(topics);
    }

    public string Path { get; }

    public string Table { get; set; } = "week.csv";

    public string Results => PathOf(Table.Replace(".", ".results."));

    public List<JsonObject> Rows => [.. TableFile.ReadResults(Results, "task_id").Rows.Select(row => row.Cells)];

    public string PathOf(string name) => System.IO.Path.Combine(Path, name);

    public void Write(string name, string text) => File.WriteAllText(PathOf(name), text);

    public void WriteTable(params string[] topics) =>
        Write(Table, $"id,task\n{string.Concat(topics.Select((topic, i) => $"{i:000},Question {i} about {topic}.\n"))}");

    public List<string> Column(string name) => Rows.ConvertAll(row => $"{row[name]}");

    /// <summary>Saves the results again after a change of their rows.</summary>
    public void Edit(Action<List<JsonObject>> change)
    {
        var rows = Rows;
        change(rows);
        File.WriteAllBytes(Results, TableFile.Read(PathOf(Table)).Render([.. rows.SelectMany(row => row.Select(cell => cell.Key)).Distinct()], rows));
    }

    public string[] GetArguments(TestPeer peer, params string[] options) => ["batch", Table, "--data", peer.DataDirectory, .. options];

    public Task<CliResult> RunAsync(TestPeer peer, params string[] options) => Cli.RunInAsync(Path, environment: null, GetArguments(peer, options));

    /// <summary>Runs the command, checks its exit code, and returns its report.</summary>
    public async Task<JsonNode> ReportAsync(TestPeer peer, int exitCode, params string[] options)
    {
        var result = await RunAsync(peer, [.. options, "--json"]);
        Assert.True(result.ExitCode == exitCode, result.Output + result.Errors);
        return JsonNode.Parse(result.Output)!;
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);
}
