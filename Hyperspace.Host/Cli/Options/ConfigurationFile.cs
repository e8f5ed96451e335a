using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>
/// <c>config.json</c> of a data directory: the options of <c>start</c> without their dashes, as
/// <code>
/// {"bootstrap": ["/ip4/203.0.113.7/tcp/7421/p2p/12D3KooW…"], "profile": "light", "mdns": true, "max-credit": 5}
/// </code>
/// A member that is not known is an error that names the nearest one.
/// </summary>
internal sealed class ConfigurationFile
{
    /// <summary>Its name in the data directory.</summary>
    public const string Name = "config.json";

    private static readonly JsonDocumentOptions Lenient = new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true };
    private static readonly Lazy<IReadOnlyList<string>> Known = new(() => [.. new StartOptions().All.Select(Settings.NameOf)]);
    private readonly JsonObject _values;

    private ConfigurationFile(string path, JsonObject values) => (Path, _values) = (path, values);

    /// <summary>Where it is, or would be.</summary>
    public string Path { get; }

    /// <summary>Reads the file of a data directory; an empty one when there is none.</summary>
    /// <exception cref="CommandException">It cannot be read, or says something that is wrong.</exception>
    public static ConfigurationFile Read(string dataDirectory)
    {
        var path = System.IO.Path.Combine(dataDirectory, Name);
        try
        {
            return new ConfigurationFile(path, File.Exists(path) ? Parse(File.ReadAllText(path), path) : []);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw CommandException.Usage($"{path} cannot be read: {e.Message}");
        }
    }

    /// <summary>Reads a file's text; <paramref name="source"/> names it in errors.</summary>
    internal static JsonObject Parse(string text, string source)
    {
        try
        {
            var values =
                StrictJson.ParseNode(text, Lenient) as JsonObject ?? throw CommandException.Usage($"{source}: is no object, as {{\"profile\": \"light\"}}.");
            return KnownNames.Refuse(values.Select(m => m.Key), Known.Value, "setting") is { } unknown
                ? throw CommandException.Usage($"{source}: {unknown}")
                : values;
        }
        catch (JsonException e)
        {
            throw CommandException.Usage($"{source} is not JSON (line {e.LineNumber + 1}).");
        }
    }

    /// <summary>A value as the option takes it, those of a list separated by commas; null when the file does not say it.</summary>
    /// <exception cref="CommandException">It is neither a text, a number nor a list of texts.</exception>
    public string? Text(string name) =>
        _values[name] switch
        {
            null => null,
            JsonArray list => string.Join(',', list.Select(item => Scalar(item, name))),
            var one => Scalar(one, name),
        };

    /// <summary>A value that is true or false; null when the file does not say it.</summary>
    /// <exception cref="CommandException">It is neither.</exception>
    public bool? Flag(string name) =>
        _values[name] switch
        {
            null => null,
            JsonValue value when value.TryGetValue<bool>(out var flag) => flag,
            _ => throw CommandException.Usage($"{Path}: {name} is neither true nor false."),
        };

    private string Scalar(JsonNode? value, string name) =>
        value?.GetValueKind() switch
        {
            JsonValueKind.String => value.GetValue<string>(),
            JsonValueKind.Number => value.ToJsonString(),
            _ => throw CommandException.Usage($"{Path}: {name} is neither a text, a number nor a list of texts."),
        };
}
