using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Schemas;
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
    public static Refusal? ValidateInput(IToolRunner runner, long bytes) => runner.UsesFileStore ? null : ToolInput.ValidateSize(bytes);

    /// <summary>Runs a tool, which receives its files in the form that it can read.</summary>
    /// <param name="store">The files, or null in a cluster's follower, which receives no call with files.</param>
    /// <param name="catalog">The catalog of the tool.</param>
    /// <param name="tool">The tool.</param>
    /// <param name="parameters">The valid parameters, whose files the caller may read.</param>
    /// <param name="call">The caller and the price.</param>
    /// <param name="stop">Cancels the run.</param>
    public static async Task<ToolRunResult> RunAsync(
        FileStore? store,
        ToolCatalog catalog,
        RegisteredTool tool,
        string parameters,
        PricedCall call,
        CancellationToken stop
    )
    {
        var runner = catalog.Runners.GetRunner(tool.Provider);
        var files = FileRef.FindAll(parameters);
        using var pin = store?.Pin(files);
        if (files.Count > 0)
        {
            var strings = new StringFiles();
            catalog.Schemas.Validate(tool.Definition.InputSchema, parameters, strings);
            var input = new ToolInput(store!, runner, strings);
            var converted = await input.ConvertAsync(parameters).ConfigureAwait(false);
            if (converted.IsRefused)
            {
                return ToolRunResult.Failure(converted.Refusal.Code, converted.Refusal.Message);
            }

            (parameters, call) = (converted.Value, call with { Files = input.Contents });
        }

        var result = await runner.RunAsync(tool.Definition, tool.Provider.Configuration, parameters, call, stop).ConfigureAwait(false);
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
}
