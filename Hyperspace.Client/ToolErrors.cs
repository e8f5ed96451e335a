using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>Reads the errors of tools.</summary>
internal static class ToolErrors
{
    private const string Prefix = "TOOL_FAILED: ";

    /// <summary>Returns a failed tool's error once. The result's content can repeat the error, which can be truncated.</summary>
    public static string Read(ToolResult result)
    {
        var error = result.Error ?? "";
        var message = error.StartsWith(Prefix, StringComparison.Ordinal) ? error[Prefix.Length..] : error;
        if (message.Contains(result.Content, StringComparison.Ordinal))
        {
            return message;
        }

        return result.Content.StartsWith(message.Split('\n')[0], StringComparison.Ordinal) ? result.Content : $"{message} {result.Content}";
    }
}
