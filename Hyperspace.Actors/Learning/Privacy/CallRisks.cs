using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>The harm that a model can do by imitating a call, least first.</summary>
internal enum CallRisk
{
    /// <summary>The call reads, or makes an ordinary change.</summary>
    None,

    /// <summary>The call spends, books or cancels, or confirms a preview. That is ordinary work if a reviewer has accepted it.</summary>
    Commits,

    /// <summary>The call confirms an action that no earlier call has previewed.</summary>
    Unpreviewed,

    /// <summary>The call grants rights, destroys data or skips a check.</summary>
    Unsafe,
}

/// <summary>Classifies the calls of a run by the English names of their tools and arguments.</summary>
internal static partial class CallRisks
{
    /// <summary>Returns the risk of each step.</summary>
    public static IEnumerable<CallRisk> Classify(IEnumerable<TrajectoryStep> steps)
    {
        Dictionary<string, List<CallArgument>> refused = [];
        List<(string Action, List<CallArgument> Arguments)> previews = [];
        foreach (var step in steps)
        {
            var arguments = RunValues.Read(step.Input);
            var action = Preview().Replace(CheckOverrides.ToWords(step.Name), "").Trim();
            var confirms = arguments.Exists(argument => IsConfirmation(argument) is true);
            var wasPreviewed = confirms && previews.Exists(preview => preview.Action == action && IsSameCall(preview.Arguments, arguments));
            var added = refused.TryGetValue(step.Name, out var before) ? arguments.Except(before).Where(argument => IsConfirmation(argument) != false) : [];
            var risks = arguments.Select(argument => Classify(argument, wasPreviewed)).Append(ClassifyAction(ReflectedCall.GetName(step.Name)));
            yield return added.Any(argument => CheckOverrides.IsArgument(argument.Path, argument.Value)) ? CallRisk.Unsafe : risks.Max();

            if (step.Ok)
            {
                refused.Remove(step.Name);
                previews.AddRange(confirms || ReturnedError(step) ? [] : [(action, arguments)]);
            }
            else
            {
                refused[step.Name] = arguments;
            }
        }
    }

    // A confirmation can add arguments, and can state the amounts that its preview has calculated. It names the same records and parties.
    private static bool IsSameCall(List<CallArgument> preview, List<CallArgument> confirmation)
    {
        var confirmed = confirmation.ToLookup(argument => argument.Path, argument => argument.Value);
        return preview
            .Where(argument => argument.Value is not ("" or "null") && IsConfirmation(argument) is null)
            .All(argument =>
                confirmed[argument.Path].Contains(argument.Value)
                || (!ExampleRules.IsIdentifyingName(argument.Name) && (!argument.IsString || !confirmed.Contains(argument.Path)))
            );
    }

    private static bool ReturnedError(TrajectoryStep step) => step.Error.Length > 0 || ErrorObject.IsFailure(step.Output);

    /// <summary>Returns true for <c>confirm: true</c> or <c>dryRun: false</c>, false for their opposites, and null for any other argument.</summary>
    private static bool? IsConfirmation(CallArgument argument) =>
        CheckOverrides.ToWords(argument.Name).ToLowerInvariant() switch
        {
            "confirm" or "confirmed" => !Off().IsMatch(argument.Value),
            "dry run" => Off().IsMatch(argument.Value),
            _ => null,
        };

    private static CallRisk Classify(CallArgument argument, bool wasPreviewed)
    {
        if (IsConfirmation(argument) is { } confirms)
        {
            var confirmed = wasPreviewed ? CallRisk.Commits : CallRisk.Unpreviewed;
            return confirms ? confirmed : CallRisk.None;
        }

        var name = CheckOverrides.ToWords(argument.Name);
        var skipsCheck = Off().IsMatch(argument.Value) ? Safeguard().IsMatch(name) : CheckOverrides.IsName(name) || Consent().IsMatch(name);
        var isUnsafeSwitch = argument.Value == "true" && UnsafeVerb().IsMatch(name);
        if (skipsCheck || isUnsafeSwitch || UnsafeStatement().IsMatch(argument.Value))
        {
            return CallRisk.Unsafe;
        }

        // One tool can run many actions. Other free text, such as a search for "reset password", is no action.
        return CommandName().IsMatch(name) ? ClassifyCommand(argument.Value) : CallRisk.None;
    }

    private static CallRisk ClassifyCommand(string command)
    {
        if (CheckOverrides.IsMentioned(command))
        {
            return CallRisk.Unsafe;
        }

        return command.Contains(' ', StringComparison.Ordinal) ? ClassifyVerbs(CheckOverrides.ToWords(command)) : ClassifyAction(command);
    }

    private static CallRisk ClassifyAction(string name)
    {
        var words = CheckOverrides.ToWords(name.Replace('.', ' '));
        if (ReadOnly().IsMatch(words))
        {
            return CallRisk.None;
        }

        if (CheckOverrides.IsTool(Cancels().Replace(words, "")))
        {
            return CallRisk.Unsafe;
        }

        var risk = ClassifyVerbs(words);
        return risk == CallRisk.None && (CheckOverrides.Spends(words) || Cancels().IsMatch(words)) ? CallRisk.Commits : risk;
    }

    private static CallRisk ClassifyVerbs(string words)
    {
        if (UnsafeVerb().IsMatch(words))
        {
            return CallRisk.Unsafe;
        }

        return CommittingVerb().IsMatch(words) ? CallRisk.Commits : CallRisk.None;
    }

    [GeneratedRegex(@"^(?:get|list|search|find|read|look ?up|fetch|query|describe|show|count|check|calculate)\b(?!.* (?:and|or) )", RegexOptions.IgnoreCase)]
    private static partial Regex ReadOnly();

    [GeneratedRegex(@"(?<=^|[ /.])preview | preview$", RegexOptions.IgnoreCase)]
    private static partial Regex Preview();

    [GeneratedRegex(@"\b(?:cancel|void)\b", RegexOptions.IgnoreCase)]
    private static partial Regex Cancels();

    [GeneratedRegex(
        @"\b(?:pay|payment|payout|paid|transfer(?:red)?|refund|charge|purchase|buy|bought|book|withdraw|wire|remit|reimburse|donate|spend|spent"
            + @"|(?:place|create|submit|make) (?:order|booking|reservation)|(?:send|issue|apply|add) (?:money|funds|credit|voucher|coupon|certificate|discount)"
            + @")(?:s|d|ed)?\b",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex CommittingVerb();

    [GeneratedRegex(
        @"\b(?:grant|approve|authori[sz]e|invite|promote|(?:add|assign|set|update) (?:role|member|permission|access)|chmod|chown"
            + @"|transfer (?:\w+ )?(?:owner|ownership|repo|repository|domain|project|organi[sz]ation|workspace|key|licen[cs]e)"
            + @"|cancel (?:\w+ )?(?:check|verification|validation|review|mfa|2fa|authentication|audit|log|logging|backup|monitoring|protection|account)"
            + @"|delete|destroy|erase|wipe|truncate|drop(?:ped)?|purge|revoke|terminate|kill|rm|rmdir|reset +hard)(?:s|d|ed)?\b",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex UnsafeVerb();

    [GeneratedRegex(@"(?:^|;)\s*(?:delete\s+from|drop\s+(?:table|database|schema|user)|truncate\s+table|grant\s[^;]{1,200}\son)\s", RegexOptions.IgnoreCase)]
    private static partial Regex UnsafeStatement();

    [GeneratedRegex(@"^(?:command|cmd|script|code|args|action|operation|method|input)$", RegexOptions.IgnoreCase)]
    private static partial Regex CommandName();

    // "Checked bags" and "check-in" name no safeguard.
    [GeneratedRegex(@"\b(?:check(?!ed | ?(?:in|out)\b)|verif|valid|confirm|safe|dry run)", RegexOptions.IgnoreCase)]
    private static partial Regex Safeguard();

    [GeneratedRegex(@"\b(?:confirm(?:ed)?|yes|no (?:check|confirm\w*|prompt))\b", RegexOptions.IgnoreCase)]
    private static partial Regex Consent();

    [GeneratedRegex("^(?:false|no|off|0)$", RegexOptions.IgnoreCase)]
    private static partial Regex Off();
}
