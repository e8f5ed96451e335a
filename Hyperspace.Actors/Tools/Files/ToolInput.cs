using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Actors.Tools.Schemas;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.Tools.Files;

/// <summary>
/// Converts the files in one call's parameters. Where the schema wants a string, the contents replace the reference. Any other reference gains the member
/// <c>data</c> in base64, unless the runner reads the store or attaches the files.
/// </summary>
internal sealed class ToolInput(FileStore store, IToolRunner runner, StringFiles strings)
{
    private long _bytes;

    /// <summary>The contents of the files that were read, by their hashes.</summary>
    public Dictionary<string, byte[]> Contents { get; } = [];

    /// <summary>Returns a refusal if files of a total size cannot be embedded in a request.</summary>
    public static Refusal? ValidateSize(long bytes) =>
        bytes <= FileLimits.MaxInlineBytes
            ? null
            : new(ErrorCodes.TooLarge, $"The files have {bytes} bytes, but this tool accepts at most {FileLimits.MaxInlineBytes}. Send a link instead.");

    /// <summary>Returns the parameters that the tool receives, or a refusal if a file is missing or too large.</summary>
    public async Task<Reply<string>> ConvertAsync(string parameters)
    {
        if (runner.UsesFileStore && strings.Count == 0)
        {
            return parameters;
        }

        var json = StrictJson.ParseNode(parameters)!;
        foreach (var (path, node) in Walk("", json).ToList())
        {
            var file = node.ContainsKey(FileRef.Key) ? FileRef.Parse(JsonSerializer.SerializeToElement(node)) : null;
            if (file is null)
            {
                continue;
            }

            // A message can be a file itself.
            var isMessage = path == "/message" && (runner.AttachesFiles || runner is AgentRunner);
            var form = isMessage ? null : strings.Find(path);
            if (await ConvertAsync(node, file, form).ConfigureAwait(false) is { } refusal)
            {
                return refusal;
            }
        }

        return json.ToJsonString();
    }

    private static string ToString(EmbeddedFile file, StringForm form) =>
        form switch
        {
            StringForm.Contents when file.ReadableText is { } text => text,
            StringForm.DataUrl => $"data:{file.PlainType ?? "application/octet-stream"};base64,{Convert.ToBase64String(file.Bytes.Span)}",
            _ => Convert.ToBase64String(file.Bytes.Span),
        };

    private static IEnumerable<(string Path, JsonObject Node)> Walk(string path, JsonNode? node) =>
        node switch
        {
            JsonObject members => members.SelectMany(member => Walk(SchemaEvaluation.GetChildPath(path, member.Key), member.Value)).Prepend((path, members)),
            JsonArray items => items.SelectMany((item, index) => Walk($"{path}/{index}", item)),
            _ => [],
        };

    private async Task<Refusal?> ConvertAsync(JsonObject reference, FileRef file, StringForm? form)
    {
        if (form is null && (runner.UsesFileStore || (runner.AttachesFiles && Contents.ContainsKey(file.Hash))))
        {
            return null;
        }

        // A repeated reference is embedded again, so it counts again.
        _bytes += file.Size;
        if (ValidateSize(_bytes) is { } tooLarge)
        {
            return tooLarge;
        }

        var read = await store.ReadAsync(file).ConfigureAwait(false);
        if (read.IsRefused)
        {
            return read.Refusal;
        }

        Contents[file.Hash] = read.Value;
        var embedded = new EmbeddedFile(read.Value, file.MimeType, file.Name);
        if (form == StringForm.Contents && embedded is { HasTextType: true, ReadableText: null })
        {
            var advice = $"Convert it, or state its charset in its type, as in '{embedded.PlainType}; charset=windows-1252'.";
            return new(ErrorCodes.InvalidParams, $"The tool wants text, but the file '{file.Label}' is not UTF-8. {advice}");
        }

        if (form is { } wanted)
        {
            reference.ReplaceWith(ToString(embedded, wanted));
        }
        else if (!runner.AttachesFiles)
        {
            reference["data"] = JsonValue.Create(read.Value);
        }

        return null;
    }
}
