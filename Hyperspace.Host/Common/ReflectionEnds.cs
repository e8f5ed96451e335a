using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Client.Api;

namespace Hyperspace.Host.Common;

/// <summary>Reports a model's answer to the peer that asked for a reflection.</summary>
internal static class ReflectionEnds
{
    public static LearningEndReflection From(string id, Completion answer) =>
        new(
            id,
            answer.Fault is null ? answer.Text : null,
            int.CreateSaturating(answer.Tokens),
            int.CreateSaturating(answer.Usage.Input),
            answer.Fault?.Reason,
            answer.Fault?.Status is > 0 and var status ? status : null,
            answer.Fault?.StandardCode,
            answer.IsCutOff
        );
}
