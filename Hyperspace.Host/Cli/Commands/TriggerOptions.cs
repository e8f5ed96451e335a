using System.CommandLine;
using System.Text.Json;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The options that declare a lesson's triggers.</summary>
internal sealed class TriggerOptions
{
    public Option<string[]> Before { get; } =
        new("--before")
        {
            HelpName = "TRIGGER",
            Description = """Stop an agent once before a command with these words, or before a JSON trigger such as '{"edit": "gen/**"}'. Can be repeated.""",
        };

    public Option<string[]> Unless { get; } =
        new("--unless") { HelpName = "TEXT", Description = "Let the action pass if it contains this text. Can be repeated." };

    /// <summary>Returns the triggers, or null if the command line has none.</summary>
    /// <exception cref="CommandException">A trigger is malformed.</exception>
    public List<LessonTrigger>? Read(CommandContext cli)
    {
        var exceptions = cli.Get(Unless) ?? [];
        var triggers = cli.Get(Before) ?? [];
        if (triggers.Length == 0)
        {
            if (exceptions.Length > 0)
            {
                throw CommandException.Usage("--unless needs a trigger, as in: --before 'helm upgrade' --unless=--atomic");
            }

            return null;
        }

        return [.. triggers.SelectMany(Parse).Select(AddExceptions)];

        LessonTrigger AddExceptions(LessonTrigger trigger) => trigger with { Unless = [.. trigger.Unless ?? [], .. exceptions] };
    }

    private static List<LessonTrigger> Parse(string text)
    {
        var json = text.TrimStart();
        if (!json.StartsWith('{') && !json.StartsWith('['))
        {
            return [new(Command: text)];
        }

        try
        {
            var list = JsonElement.Parse(json[0] == '[' ? json : $"[{json}]");
            return [.. list.EnumerateArray().Select(item => (LessonTrigger)RequestReader.Read(ApiRecord.For(typeof(LessonTrigger)), item))];
        }
        catch (Exception e) when (e is JsonException or JsonRpcException)
        {
            throw CommandException.Usage($"Invalid trigger in --before. {e.Message} {TriggerRules.Examples}");
        }
    }
}
