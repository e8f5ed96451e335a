using System.CommandLine;
using System.CommandLine.Parsing;
using Hyperspace.Host.Common.Configuration;

namespace Hyperspace.Host.Cli.Options;

/// <summary>Creates and reads the command-line options of settings.</summary>
internal static class SettingOptions
{
    /// <summary>Adds the options of settings to a command and its subcommands.</summary>
    public static Command WithSettings(this Command command, IEnumerable<Setting> settings, bool isHidden = false)
    {
        foreach (var setting in settings.Where(setting => setting.HasOption))
        {
            Option option = setting.Type switch
            {
                { IsFlag: true } => new Option<bool>(setting.Option),
                { IsList: true } => new Option<string[]>(setting.Option),
                _ => new Option<string>(setting.Option),
            };
            var defaultText = setting.Default is "" ? "none" : setting.Default;
            var initial = setting.Help.Contains("(default: ", StringComparison.Ordinal) ? "" : $" (default: {defaultText})";
            option.Description = $"{setting.Help}{initial}. [env: {setting.Variable}{(setting.Type.IsList ? ", comma-separated" : "")}]";
            option.Hidden = isHidden;
            option.Recursive = true;
            option.CompletionSources.Add(_ => setting.Type.Choices);
            command.Add(option);
        }

        return command;
    }

    /// <summary>Returns the values that a command line gives to settings.</summary>
    public static Dictionary<Setting, string> Read(ParseResult parsed) =>
        (
            from result in parsed.CommandResult.Children.Concat((parsed.CommandResult.Parent as CommandResult)?.Children ?? []).OfType<OptionResult>()
            where !result.Implicit
            join setting in PeerSettings.All on result.Option.Name equals setting.Option
            select (setting, result.Tokens.Count == 0 ? "true" : string.Join(',', result.Tokens.Select(token => token.Value)))
        ).ToDictionary();
}
