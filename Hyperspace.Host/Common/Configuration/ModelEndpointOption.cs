using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Host.Common.Configuration;

/// <summary>A <c>start</c> option that specifies a chat model, such as <c>--planner openai=http://127.0.0.1:8000/v1,model=NAME</c>.</summary>
internal static partial class ModelEndpointOption
{
    private const string SyntaxHint = "Use mesh=NAME, openai=URL,model=NAME or ollama=URL,model=NAME";
    private const int MaxModelLength = 256;

    /// <summary>Parses a mesh model or an endpoint. Returns null and an error message if the value is invalid.</summary>
    internal static IChatModel? ParseModel(string text, out string error)
    {
        error = "";
        var (source, model) = SplitPair(text);
        var isValidName = model == ModelOffer.Auto || ModelOffer.IsValidName(model);
        return source == "mesh" && isValidName ? new MeshModel(model) : Parse(text, out error);
    }

    /// <summary>
    /// Parses an endpoint, without its key. Returns null and an error message if the value is invalid. The message never includes the value, because users
    /// paste API keys into URLs.
    /// </summary>
    internal static ModelEndpoint? Parse(string text, out string error)
    {
        var named = KeySuffix().Match(text);
        var variable = named.Success ? named.Groups[1].Value.Trim() : null;
        var parts = text[..^named.Length].Split(',', 2, StringSplitOptions.TrimEntries);
        var (wire, address) = SplitPair(parts[0]);
        var (label, model) = parts.Length == 2 ? SplitPair(parts[1]) : ("", "");
        ModelWire? protocol = wire switch
        {
            "openai" => ModelWire.OpenAI,
            "ollama" => ModelWire.Ollama,
            _ => null,
        };
        if (protocol is null || label != "model" || model.Length is 0 or > MaxModelLength || model.Any(char.IsControl))
        {
            error = $"invalid model specification. {SyntaxHint}.";
            return null;
        }

        if (ParseUrl(address) is not { } url)
        {
            error =
                $"invalid model URL. {SyntaxHint}, with an http or https URL that has no user, query or fragment. "
                + $"Put the API key in {ModelKeys.DefaultVariable}.";
            return null;
        }

        if (variable is not null && (variable.Length == 0 || !variable.All(c => char.IsAsciiLetterOrDigit(c) || c == '_')))
        {
            error = "invalid key-env. End the setting with ,key-env=VARIABLE, and put the key itself in that environment variable.";
            return null;
        }

        error = "";
        return new ModelEndpoint(protocol.Value, url, model, ApiKey: null) { KeyVariable = variable };
    }

    /// <summary>Returns an HTTP or HTTPS URL without a user, query or fragment, or null for any other text.</summary>
    internal static Uri? ParseUrl(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var url) && url is { Scheme: "http" or "https", UserInfo: "", Query: "", Fragment: "" } ? url : null;

    /// <summary>Returns whether an API key is absent or valid in an HTTP header.</summary>
    internal static bool IsValidKey(string? key) => key?.All(c => char.IsAscii(c) && !char.IsControl(c)) ?? true;

    /// <summary>Splits <c>name=value</c>. The value is empty if there is no equals sign.</summary>
    internal static (string Name, string Value) SplitPair(string text)
    {
        var at = text.IndexOf('=', StringComparison.Ordinal);
        if (at < 0)
        {
            return (text.ToLowerInvariant(), "");
        }

        return (text[..at].Trim().ToLowerInvariant(), text[(at + 1)..].Trim());
    }

    [GeneratedRegex(@",\s*key-env\s*=(.*)", RegexOptions.IgnoreCase | RegexOptions.Singleline)]
    private static partial Regex KeySuffix();
}
