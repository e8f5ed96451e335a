using System.Security.Cryptography;
using System.Text.RegularExpressions;

namespace Hyperspace.Host.Common;

/// <summary>Creates the IDs of translated responses. Each contains its run's ID, so that any peer can rate the run without a table.</summary>
internal static partial class ResponseIds
{
    /// <summary>Returns a unique ID, without its API's prefix.</summary>
    public static string Create(string? runId) =>
        runId is null ? RandomNumberGenerator.GetHexString(32, lowercase: true) : $"hs{runId}{RandomNumberGenerator.GetHexString(12, lowercase: true)}";

    /// <summary>Returns the ID of a response's run. Any other ID is returned unchanged.</summary>
    public static string ToRunId(string id) => ResponseId().Match(id) is { Success: true } match ? match.Groups[1].Value : id;

    /// <summary>Returns whether a string has the form of the gateway's run IDs.</summary>
    public static bool IsRunId(string id) => id.Length == 32 && id.All(char.IsAsciiHexDigitLower);

    [GeneratedRegex(@"\A(?:chatcmpl-|resp_|msg_)hs([0-9a-f]{32})[0-9a-f]{12}\z")]
    private static partial Regex ResponseId();
}
