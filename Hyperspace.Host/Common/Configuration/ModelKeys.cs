using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Host.Common.Configuration;

/// <summary>Gives each model endpoint only the key that belongs to it.</summary>
internal static class ModelKeys
{
    /// <summary>The variable with the key of the one server that names no other.</summary>
    public const string DefaultVariable = "HYPERSPACE_MODEL_KEY";

    /// <summary>Returns the options with the keys from the environment.</summary>
    /// <exception cref="CommandException">A key is missing or invalid, or could belong to several servers.</exception>
    public static LearningOptions Assign(LearningOptions options)
    {
        if (FindAmbiguity(options) is { } ambiguity)
        {
            throw CommandException.Usage(ambiguity);
        }

        return options with
        {
            Planner = options.Planner is ModelEndpoint planner ? AddKey(planner) : options.Planner,
            ReflectionModel = options.ReflectionModel is ModelEndpoint reflector ? AddKey(reflector) : options.ReflectionModel,
            Embedder = options.Embedder is ModelEndpoint embedder ? AddKey(embedder) : options.Embedder,
        };

        ModelEndpoint AddKey(ModelEndpoint endpoint) => endpoint with { ApiKey = Find(endpoint.Url, endpoint.KeyVariable, FindOwners(options)) };
    }

    /// <summary>Returns a message with the remedy if the default key could belong to several servers, or else null.</summary>
    public static string? FindAmbiguity(LearningOptions options) =>
        FindOwners(options) is { Count: > 1 } owners && !string.IsNullOrWhiteSpace(Terminal.GetVariable(DefaultVariable))
            ? $"The peer cannot start, because {DefaultVariable} could be the key of {string.Join(" or ", owners)}. "
                + $"Add ',key-env={DefaultVariable}' to the end of that server's setting, and ',key-env=VARIABLE' to any other that needs a key."
            : null;

    /// <summary>Returns the key for a URL on a command line. It gets the default key only if that belongs to no other server of the settings.</summary>
    /// <exception cref="CommandException">The key is missing or invalid.</exception>
    public static string? Find(Uri url, string? variable, LearningOptions settings) =>
        Find(url, variable, FindOwners(settings) is [_, ..] owners ? owners : [GetServer(url)]);

    /// <summary>Returns the variables that the settings name.</summary>
    public static IEnumerable<string> ListVariables(LearningOptions options) =>
        ListEndpoints(options).Select(endpoint => endpoint.KeyVariable).OfType<string>().Append(DefaultVariable);

    private static string? Find(Uri url, string? variable, List<string> owners)
    {
        if (variable is null)
        {
            return owners is [var owner] && owner == GetServer(url) ? Read(DefaultVariable) : null;
        }

        // The message omits the name, because people paste the key there.
        return Read(variable)
            ?? throw CommandException.Usage($"The variable that is named for the key of {GetServer(url)} is not set. Set it, or correct its name.");
    }

    private static List<string> FindOwners(LearningOptions options)
    {
        var endpoints = ListEndpoints(options).ToLookup(endpoint => endpoint.KeyVariable);

        // Ollama itself has no keys. Only its hosted service has, or a proxy before it.
        var keyed = endpoints[null].Where(endpoint => endpoint.Api != ModelWire.Ollama || endpoint.Url.Scheme == Uri.UriSchemeHttps);
        var owners = new[] { endpoints[DefaultVariable].Take(1), keyed, endpoints[null] }.FirstOrDefault(group => group.Any()) ?? [];
        return [.. owners.Select(endpoint => GetServer(endpoint.Url)).Distinct()];
    }

    private static IEnumerable<ModelEndpoint> ListEndpoints(LearningOptions options) =>
        new object?[] { options.Planner, options.ReflectionModel, options.Embedder }.OfType<ModelEndpoint>();

    // A gateway can route each path to another provider.
    private static string GetServer(Uri url) =>
        url.AbsoluteUri.TrimEnd('/') is var text && text.EndsWith("/v1", StringComparison.Ordinal) ? text[..^"/v1".Length] : text;

    private static string? Read(string variable) =>
        Terminal.GetVariable(variable)?.Trim() switch
        {
            null or "" => null,
            var key when ModelEndpointOption.IsValidKey(key) => key,
            _ => throw CommandException.Usage($"The API key in {variable} contains characters that are not allowed in an HTTP header. Copy the key again."),
        };
}
