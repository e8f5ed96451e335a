using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>
/// The <c>config.json</c> file of a data directory. Its keys are the options of <c>start</c> without the leading dashes:
/// <code>
/// {"bootstrap": ["/ip4/203.0.113.7/tcp/7421/p2p/12D3KooW…"], "profile": "light", "mdns": true, "max-credit": 5}
/// </code>
/// An unknown key causes an error that suggests the closest known key.
/// </summary>
internal sealed class ConfigurationFile
{
    /// <summary>The name of the file in the data directory.</summary>
    public const string Name = HostFiles.Configuration;

    private static readonly JsonDocumentOptions LenientJson = new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true };
    private static readonly Lazy<IReadOnlyList<string>> KnownSettings = new(() => [.. new StartOptions().All.Select(Settings.GetSettingName)]);
    private readonly JsonObject _values;

    private ConfigurationFile(string path, JsonObject values) => (Path, _values) = (path, values);

    /// <summary>The path of the file, which might not exist.</summary>
    public string Path { get; }

    /// <summary>Reads the configuration file of a data directory. Returns an empty configuration if the file does not exist.</summary>
    /// <exception cref="CommandException">The file cannot be read or is invalid.</exception>
    public static ConfigurationFile Read(string dataDirectory)
    {
        var path = System.IO.Path.Combine(dataDirectory, Name);
        try
        {
            return new ConfigurationFile(path, File.Exists(path) ? Parse(File.ReadAllText(path), path) : []);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw CommandException.Usage($"Cannot read {path}: {e.Message}");
        }
    }

    /// <summary>Parses the contents of a configuration file. <paramref name="source"/> identifies the file in error messages.</summary>
    internal static JsonObject Parse(string text, string source)
    {
        try
        {
            var values =
                StrictJson.ParseNode(text, LenientJson) as JsonObject
                ?? throw CommandException.Usage($"{source}: expected a JSON object, such as {{\"profile\": \"light\"}}.");
            return NameSuggestions.Validate(values.Select(m => m.Key), KnownSettings.Value, "setting") is { } unknown
                ? throw CommandException.Usage($"{source}: {unknown}")
                : values;
        }
        catch (JsonException e)
        {
            throw CommandException.Usage($"{source} is not valid JSON (line {e.LineNumber + 1}).");
        }
    }

    /// <summary>Returns a setting in command-line syntax, with array items joined by commas, or null if the file does not contain the setting.</summary>
    /// <exception cref="CommandException">The value is not a string, a number or an array of strings.</exception>
    public string? GetString(string name) =>
        _values[name] switch
        {
            null => null,
            JsonArray list => string.Join(',', list.Select(item => FormatScalar(item, name))),
            var one => FormatScalar(one, name),
        };

    /// <summary>Returns a Boolean setting, or null if the file does not contain the setting.</summary>
    /// <exception cref="CommandException">The value is not a Boolean.</exception>
    public bool? GetBoolean(string name) =>
        _values[name] switch
        {
            null => null,
            JsonValue value when value.TryGetValue<bool>(out var flag) => flag,
            _ => throw CommandException.Usage($"{Path}: {name} must be true or false."),
        };

    private string FormatScalar(JsonNode? value, string name) =>
        value?.GetValueKind() switch
        {
            JsonValueKind.String => value.GetValue<string>(),
            JsonValueKind.Number => value.ToJsonString(),
            _ => throw CommandException.Usage($"{Path}: {name} must be a string, a number or an array of strings."),
        };
}
