using System.Text.RegularExpressions;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.State;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>
/// Removes an end user's words from a run: the results, the free text in arguments, and their echoes in errors. Words that the reflector never reads cannot
/// become a lesson.
/// </summary>
internal static partial class RunMasker
{
    private const int CallsBeforeFailure = 8;
    private const int MaxValueLength = 64;
    private const int MinPhraseWords = 3;

    /// <summary>Returns a run as the reflector may see it.</summary>
    /// <param name="run">The run as it was reported.</param>
    /// <param name="hasOutsideText">Whether one of its tools returns a stranger's text.</param>
    public static FailureEvidence Mask(TrajectoryCommands.Record run, bool hasOutsideText)
    {
        var offered = run.Adapter?.Tools ?? [];
        var firstFailure = run.Steps.TakeWhile(step => step.Ok || !IsCall(step, offered)).Count();
        var firstShown = firstFailure - CallsBeforeFailure;
        var echoes = new EchoFilter();
        echoes.Add(run.Input);
        var calls = new List<ReflectedCall>();
        foreach (var (index, step) in run.Steps.Index())
        {
            if (calls.Count >= MaskingLimits.MaxCalls)
            {
                break;
            }

            var arguments = RunValues.Read(step.Input).ConvertAll(argument => MaskArgument(argument, echoes));
            if (index >= firstShown && IsCall(step, offered))
            {
                var error = step.Ok ? null : MaskError(step.Error ?? step.Output ?? "", echoes);
                var kept = arguments.OrderByDescending(argument => argument.MayOverride).Take(MaskingLimits.MaxArguments);
                calls.Add(new ReflectedCall(step.Name, [.. kept], error));
            }

            if (step.Ok)
            {
                echoes.Add(string.Join(' ', RunValues.Read(step.Output).Select(result => result.Value)));
            }
        }

        var signatures = run.Adapter?.Signatures?.Where(tool => calls.Exists(call => call.Tool == tool.Key)) ?? [];
        return new FailureEvidence
        {
            Calls = { calls.Select(call => call.ToStored()) },
            OfferedTools = { offered },
            Signatures = { signatures.ToDictionary() },
            HasOutsideText = hasOutsideText || IsTruncated(run.Input) || run.Steps.Any(step => IsTruncated(step.Input)),
            NamesUser = run.User is not null,
            IsConfined = run.Scope.IsConfined,
        };
    }

    // A model can be talked into calling a tool that does not exist, under any name.
    private static bool IsCall(TrajectoryStepView step, IReadOnlyList<string> offered) =>
        step.Kind == StepKinds.Tool && ToolName().IsMatch(step.Name) && (offered.Count == 0 || offered.Contains(step.Name));

    // An echo of the missing part would go unnoticed.
    private static bool IsTruncated(string? text) => text is not null && text.Contains("[truncated: ", StringComparison.Ordinal);

    private static CallArgument MaskArgument(CallArgument argument, EchoFilter echoes)
    {
        var masked = argument with { MayOverride = CheckOverrides.IsArgument(argument.Path, argument.Value) };
        if (!ArgumentPath().IsMatch(argument.Path) || echoes.IsEchoedIn(argument.Path))
        {
            echoes.AddPhrase(argument.Path);
            masked = masked with { Path = EchoFilter.Placeholder };
        }

        if (IsFreeText(argument.Value, echoes) || Redactor.FindCredential($"\"{argument.Name}\": \"{argument.Value}\"") is not null)
        {
            echoes.AddPhrase(argument.Value);
            masked = masked with { Value = $"<text of {argument.Value.Length} characters>", IsString = true };
        }

        return masked;
    }

    /// <summary>Returns whether a value is prose, which a model never sees.</summary>
    public static bool IsFreeText(string value, EchoFilter echoes)
    {
        if (value.Length > MaxValueLength || EchoFilter.GetLetters(value).Length >= EchoFilter.PassageLetters)
        {
            return true;
        }

        var hasSeveralWords = Word().Count(value) >= MinPhraseWords;
        return hasSeveralWords && (value.Any(char.IsWhiteSpace) || echoes.Contains(value));
    }

    private static string MaskError(string error, EchoFilter echoes)
    {
        // The quotation marks of a JSON error enclose the tool's own words.
        var values = RunValues.Read(Redactor.Apply(Contracts.ErrorText.ToToolsWords(error), Audience.Private));
        var text = values is [var only] ? only.Value : string.Join("; ", values.Select(value => $"{value.Name}: {value.Value}"));
        var line = Truncation.ToBytes(VisibleText.Sanitize(EchoFilter.Decode(text)), 2 * MaskingLimits.MaxErrorLength);
        line = CitedNote().Replace(line, EchoFilter.Placeholder);
        line = echoes.Mask(line);
        line = QuotedSentence().Replace(line, EchoFilter.Placeholder);
        return Truncation.ToBytes(line, MaskingLimits.MaxErrorLength);
    }

    [GeneratedRegex(@"(?<!\d)(?:\p{Lu}?\p{Ll}+|\p{L}+)(?!\d)")]
    private static partial Regex Word();

    [GeneratedRegex(@"^[\w./:-]{1,160}\z")]
    private static partial Regex ToolName();

    [GeneratedRegex(@"^[\w.$@\[\]-]{1,64}\z")]
    private static partial Regex ArgumentPath();

    // A tool that quotes a sentence may have stored it in another conversation. A value in embedded JSON is no such quotation.
    [GeneratedRegex("""(?<![^ =])(?<!["']: )(?:["“](?:[^"” ]+ ){4,}[^"”]*(?:["”]|$)|'(?:[^' ]+ ){4,}[^']*(?:'|$))""")]
    private static partial Regex QuotedSentence();

    [GeneratedRegex(@"(?<=\w(?<!invalid|field|for) (?:note|comment|memo|remark|instruction|say|wrote)s?: )(?:\S+ ){3}.*", RegexOptions.IgnoreCase)]
    private static partial Regex CitedNote();
}
