using System.Globalization;
using System.Text.Unicode;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>Summarizes signed records. Recurring records get a constant text and no ID, so that they are merged into one log entry.</summary>
internal static class RecordSummaries
{
    private const int MaxDepth = 4;

    /// <summary>Returns one summary for each item in an envelope. An envelope of an unknown type is described by its type and its text fields.</summary>
    /// <exception cref="InvalidProtocolBufferException">The envelope or its payload is malformed.</exception>
    /// <exception cref="FormatException">The author's key is malformed.</exception>
    public static IReadOnlyList<Summary> Describe(ReadOnlyMemory<byte> bytes, PeerId self)
    {
        var envelope = Envelope.Parser.ParseFrom(bytes.Span);
        if (!PublicKey.FromProtobuf(envelope.Author.Span).PeerId.Equals(self))
        {
            return [new(SharedKinds.Sync, "Copy of another peer's record")];
        }

        string GetId() => SignedEnvelope.OpenAnyAudience(bytes, null, out _)?.Id ?? "";
        var payload = envelope.Payload;
        return envelope.Type switch
        {
            EnvelopeTypes.Trajectory => [DescribeRun(Trajectory.Parser.ParseFrom(payload), GetId())],
            EnvelopeTypes.RunVerdict =>
            [
                Summary.FromNames(SharedKinds.Vote, "New verdict of a run", Convert.ToHexStringLower(RunVerdict.Parser.ParseFrom(payload).Run.Span)),
            ],
            EnvelopeTypes.Lesson => [DescribeLesson(LessonRecord.Parser.ParseFrom(payload), envelope.Slot)],
            EnvelopeTypes.LessonVote => [Summary.FromNames(SharedKinds.Vote, "Rating of a lesson", LessonVote.Parser.ParseFrom(payload).LessonId)],
            EnvelopeTypes.Memory when MemoryItem.Parser.ParseFrom(payload).Open is { } note => [Summary.FromContent(SharedKinds.Note, note.Text, GetId())],
            EnvelopeTypes.Memory => [new(SharedKinds.Note, "Encrypted note, which the recipient cannot read")],
            EnvelopeTypes.Skill => [Summary.FromNames(SharedKinds.Record, $"Skill {SkillManifest.Parser.ParseFrom(payload).Name}", GetId())],
            EnvelopeTypes.SkillFile => [new(SharedKinds.Record, "Files of skills")],
            EnvelopeTypes.MemoryVectors => [new(SharedKinds.Sync, "Embeddings of shared notes, for the same readers")],
            EnvelopeTypes.MemoryRing => [new(SharedKinds.Sync, "The peers that store this peer's public notes")],
            EnvelopeTypes.MemoryTerms => [new(SharedKinds.Note, "Hashes of words in this peer's public notes")],
            EnvelopeTypes.MemoryForget or EnvelopeTypes.MemoryReplace => [new(SharedKinds.Retraction, "Deletion or replacement of notes")],
            EnvelopeTypes.Capabilities => [DescribeTools(CapabilityRecord.Parser.ParseFrom(payload))],
            EnvelopeTypes.CapabilityDigest => [new(SharedKinds.Sync, "Digest that renews or announces this peer's tool descriptions")],
            EnvelopeTypes.CapabilityTerms => [new(SharedKinds.Sync, "Hashes of the words in the descriptions of this peer's public tools")],
            EnvelopeTypes.Outcomes or EnvelopeTypes.Usage =>
            [
                new(SharedKinds.Vote, "Automatic counts of how often a lesson, skill, example or worker was used or helped"),
            ],
            EnvelopeTypes.Feedback when payload.IsEmpty => [new(SharedKinds.Vote, "Receipt or withdrawal of encrypted feedback")],
            EnvelopeTypes.Feedback => [new(SharedKinds.Vote, "Encrypted feedback, which only the peer with the run can read")],
            EnvelopeTypes.Erasure => [new(SharedKinds.Retraction, "Erasure of an end user's runs, by a hash of the user's ID")],
            EnvelopeTypes.LessonChecks => [new(SharedKinds.Vote, "Numbers and times of the latest runs for and against each lesson")],
            EnvelopeTypes.Holdout => [new(SharedKinds.Vote, "Counts of accepted and failed runs with and without lessons")],
            EnvelopeTypes.PlaybookControl => [new(SharedKinds.Record, "Decision to freeze or resume a playbook")],
            EnvelopeTypes.MatrixDelta => [new(SharedKinds.Vote, "Success and failure counts of tools")],
            EnvelopeTypes.Rating => [DescribeRating(Rating.Parser.ParseFrom(payload))],
            EnvelopeTypes.Settlement => [new(SharedKinds.Payment, "Settlement: the net amounts between this peer and its counterparties")],
            EnvelopeTypes.TaskOffer => [DescribeOffer(TaskOffer.Parser.ParseFrom(payload))],
            _ => [Summary.FromContent(SharedKinds.Record, $"{envelope.Type}: {string.Join(", ", FindText(payload, MaxDepth))}", GetId())],
        };
    }

    /// <summary>Formats an amount in micro-units, followed by its currency.</summary>
    public static string FormatAmount(ulong microUnits, string currency) =>
        string.Create(CultureInfo.InvariantCulture, $"{microUnits / (decimal)Amount.Scale:0.######} {currency}");

    /// <summary>Returns the summary of a lesson, or of its public retraction.</summary>
    public static Summary DescribeLesson(LessonRecord lesson, string id = "") =>
        lesson.Text.Length == 0
            ? Summary.FromNames(SharedKinds.Retraction, $"Retracted lesson of {lesson.TaskType}", id)
            : Summary.FromContent(SharedKinds.Lesson, $"{lesson.TaskType}: {string.Join(" | ", GetTexts(lesson))}", id);

    private static IEnumerable<string> GetTexts(LessonRecord lesson) =>
        [lesson.Text, .. lesson.AppliesWhen, .. lesson.Before.Select(trigger => $"before {trigger}")];

    private static Summary DescribeRun(Trajectory run, string id)
    {
        if (!run.Retracts.IsEmpty)
        {
            return Summary.FromNames(SharedKinds.Retraction, $"Retracted run of {run.TaskType}", Convert.ToHexStringLower(run.Retracts.Span));
        }

        var steps = string.Join(", ", run.Steps.Select(step => step.Name[(step.Name.LastIndexOf('/') + 1)..]));
        var text = string.Create(CultureInfo.InvariantCulture, $"{run.TaskType}, reward {run.Reward:0.##}: {run.Input} [{steps}] {run.Output}");
        return run.IsOutline ? Summary.FromNames(SharedKinds.Outline, text, id) : Summary.FromContent(SharedKinds.Run, text, id);
    }

    private static Summary DescribeTools(CapabilityRecord record)
    {
        var names = record.Tools.Select(tool => tool.Name).Concat(record.Others.Select(other => other.Name)).DefaultIfEmpty("none");
        return Summary.FromNames(SharedKinds.Tool, $"Addresses, wallet address and tool descriptions: {string.Join(", ", names)}");
    }

    private static Summary DescribeRating(Rating rating)
    {
        var signed = Envelope.Parser.ParseFrom(rating.Receipt);
        var receipt = ServiceReceipt.Parser.ParseFrom(signed.Payload);
        var tool = $"{PublicKey.FromProtobuf(signed.Author.Span).PeerId}/{receipt.Tool}";
        var sign = rating.Value < 0 ? "Negative" : "Positive";
        var text = $"{sign} rating of {tool}, with a receipt for {FormatAmount(receipt.AmountMicro, receipt.Currency)}";
        return Summary.FromNames(SharedKinds.Rating, text);
    }

    private static Summary DescribeOffer(TaskOffer offer) =>
        Summary.FromNames(SharedKinds.Task, $"Offer of a {offer.TaskType} task with a budget of {FormatAmount(offer.BudgetMicro, offer.Currency)}");

    // Keys, hashes and ciphertext are not valid text, so they are skipped.
    private static List<string> FindText(ByteString message, int depth)
    {
        var found = new List<string>();
        try
        {
            using var input = message.CreateCodedInput();
            for (var tag = input.ReadTag(); tag != 0; tag = input.ReadTag())
            {
                if (WireFormat.GetTagWireType(tag) != WireFormat.WireType.LengthDelimited)
                {
                    input.SkipLastField();
                    continue;
                }

                var field = input.ReadBytes();
                if (IsText(field.Span))
                {
                    found.Add(field.ToStringUtf8());
                }
                else if (depth > 1)
                {
                    found.AddRange(FindText(field, depth - 1));
                }
            }

            return found;
        }
        catch (InvalidProtocolBufferException)
        {
            // The field holds binary data, not a nested message.
            return [];
        }
    }

    private static bool IsText(ReadOnlySpan<byte> bytes)
    {
        if (bytes is not [>= (byte)' ', ..] || !Utf8.IsValid(bytes))
        {
            return false;
        }

        var hasControlCharacter = bytes.ContainsAnyInRange((byte)0, (byte)8) || bytes.ContainsAnyInRange((byte)14, (byte)31);
        return !hasControlCharacter;
    }
}
