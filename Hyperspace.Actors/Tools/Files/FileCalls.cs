using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Files;

/// <summary>The rules for files in the parameters and results of this peer's tools.</summary>
internal static class FileCalls
{
    public static Refusal TooMany { get; } = new(ErrorCodes.TooLarge, $"An input or output can have at most {FileLimits.MaxFiles} files. Send an archive.");

    /// <summary>Returns the files that another peer's outcome names.</summary>
    public static IReadOnlyList<FileRef> FindAll(ToolOutcome outcome) =>
        FileRef.MayContain(ToolRunResult.GetStructured(outcome)) ? FileRef.FindAll(ToolRunResult.FromOutcome(outcome).Structured) : [];

    /// <summary>Returns a refusal if a tool cannot receive files of a total size.</summary>
    public static Refusal? ValidateInput(IToolRunner runner, long bytes) =>
        runner.UsesFileStore || bytes <= FileLimits.MaxInlineBytes
            ? null
            : new(ErrorCodes.TooLarge, $"The files have {bytes} bytes, but this tool accepts at most {FileLimits.MaxInlineBytes}. Send a link instead.");

    /// <summary>Runs a tool. A server that cannot read the store receives each file's contents in base64, as the member <c>data</c> of its reference.</summary>
    /// <param name="store">The files, or null in a cluster's follower, which receives no call with files.</param>
    /// <param name="runner">The tool's runner.</param>
    /// <param name="parameters">The parameters, whose files the caller may read.</param>
    /// <param name="run">Runs the tool with the parameters that it can read.</param>
    public static async Task<ToolRunResult> RunAsync(FileStore? store, IToolRunner runner, string parameters, Func<string, Task<ToolRunResult>> run)
    {
        var files = FileRef.FindAll(parameters);
        using var pin = store?.Pin(files);
        if (files.Count > 0 && !runner.UsesFileStore)
        {
            var json = StrictJson.ParseNode(parameters)!;
            if (await EmbedAsync(store!, runner, json, files).ConfigureAwait(false) is { } refusal)
            {
                return ToolRunResult.Failure(refusal.Code, refusal.Message);
            }

            parameters = json.ToJsonString();
        }

        var result = await run(parameters).ConfigureAwait(false);
        var returned = FileRef.FindAll(result.Structured);

        // A server can repeat any JSON that it has read, so its reference proves no access.
        var isUnproven = !runner.UsesFileStore && returned.ExceptBy(files.Select(file => (file.Hash, file.Size)), file => (file.Hash, file.Size)).Any();
        return returned.Count switch
        {
            0 => result,
            _ when !result.Ok => result with { Structured = null },
            > FileLimits.MaxFiles => ToolRunResult.Failure(TooMany.Code, TooMany.Message),
            _ when isUnproven => ToolRunResult.Failure(ErrorCodes.ToolFailed, "The tool's result names a file that the tool did not receive."),
            _ => result,
        };
    }

    private static async Task<Refusal?> EmbedAsync(FileStore store, IToolRunner runner, JsonNode json, IReadOnlyList<FileRef> files)
    {
        var byHash = files.ToLookup(file => file.Hash);
        var total = 0L;
        foreach (var reference in Walk(json).ToList())
        {
            if (byHash[(reference[FileRef.Key] as JsonValue)?.ToString() ?? ""].FirstOrDefault() is not { } file)
            {
                continue;
            }

            // A repeated reference is embedded again, so it counts again.
            total += file.Size;
            var read = ValidateInput(runner, total) ?? await store.ReadAsync(file).ConfigureAwait(false);
            if (read.IsRefused)
            {
                return read.Refusal;
            }

            reference["data"] = JsonValue.Create(read.Value);
        }

        return null;
    }

    private static IEnumerable<JsonObject> Walk(JsonNode? node) =>
        node switch
        {
            JsonObject members => members.SelectMany(member => Walk(member.Value)).Prepend(members),
            JsonArray items => items.SelectMany(Walk),
            _ => [],
        };
}
