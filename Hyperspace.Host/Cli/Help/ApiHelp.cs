using System.Globalization;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Cli.Help;

/// <summary>Builds the help text of a CLI option or argument from the documentation of the matching API parameter.</summary>
internal static class ApiHelp
{
    /// <summary>Returns the help text for a parameter of an API request: its description, range and default value.</summary>
    public static string For<TRequest>(string name)
    {
        var member = ApiRecord.For(typeof(TRequest)).Members.Single(m => m.Name.Equals(name, StringComparison.OrdinalIgnoreCase));
        var range = member.Range is { } r ? string.Create(CultureInfo.InvariantCulture, $". Range: {r.Minimum} to {r.Maximum}") : "";
        var defaultText = member.Default is { } value ? string.Create(CultureInfo.InvariantCulture, $" (default: {value})") : "";
        return $"{member.Description.TrimEnd('.')}{range}{defaultText}.";
    }
}
