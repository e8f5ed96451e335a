using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Lessons;

/// <summary>Selects the audiences of lessons and votes within a caller's scope.</summary>
internal sealed class LessonAudiencePolicy(LessonState state, LearningAccess access, ProjectScope scope)
{
    /// <summary>Returns the audiences with which a lesson was shared, excluding the circles outside the scope.</summary>
    public List<Audience> GetAudiences(LessonInfo lesson) =>
        lesson.GetAudiences().FindAll(audience => audience.CircleId is null || access.Directory.In(scope).FindCircle(audience) is not null);

    /// <summary>Returns a refusal if a correction would widen a lesson's audience, or narrow it without being asked to.</summary>
    public Refusal? ValidateReplacement(Audience? requested, LessonInfo old, List<Audience> circles, bool isPublic) =>
        requested switch
        {
            { IsPrivate: false } wider when !isPublic && !circles.Contains(wider) => new(
                ErrorCodes.InvalidParams,
                $"The old lesson's audience is '{GetName(old.Audience)}', so its replacement cannot go to '{GetName(wider)}'. "
                    + "Nothing was shared. Omit the audience, then call lessons.publish."
            ),

            // Nothing is published unasked, because a model may have written the correction.
            null when old.Audience.IsPublic && !access.GetDefaultAudience(scope).IsPublic => new(
                ErrorCodes.InvalidParams,
                "Nothing was changed: the lesson is public, so its correction needs an audience. Pass 'public' to publish the correction. "
                    + "Pass a circle's name or 'private' to correct it only there, which leaves the public text unchanged."
            ),
            _ => null,
        };

    public List<Audience> GetReplacementAudiences(Audience? requested, LessonInfo old, List<Audience> circles, bool isPublic)
    {
        var fallback = access.GetDefaultAudience(scope);
        return requested switch
        {
            _ when scope.IsUnrestricted && old.Audience.IsPrivate => [old.Audience],
            { IsPublic: false } => [requested],
            { IsPublic: true } => [.. circles, requested],
            null when isPublic && (fallback.IsPublic || circles.Count == 0) => [.. circles, fallback],
            null when circles.Count > 0 => circles,
            null => [scope.Private],
        };
    }

    public Audience GetRatingAudience(List<Audience> audiences)
    {
        if (audiences.Find(audience => audience.CircleId is not null) is { } circle)
        {
            return circle;
        }

        var widest = audiences.Contains(Audience.Public) ? Audience.Public : audiences.Find(audience => scope.Includes(audience));
        return access.GetFeedbackAudience(widest ?? scope.Private);
    }

    // A circle receives a held lesson unless it is confidential, so that any of its people can decide. Otherwise it is confined like a stranger's text.
    public Audience Limit(Audience wanted, LessonRecord lesson) =>
        scope.Limit(
            wanted,
            lesson.HeldReason.Length > 0 && (wanted.CircleId is null || lesson.Basis is { IsConfidential: true }) ? TextOrigin.Stranger : lesson.Origin
        );

    public Audience OrPrivate(Audience audience, string slot) => state.CanWrite(audience, slot) ? audience : Audience.PrivateTo(audience.Owner);

    public string GetName(Audience audience) => access.Directory.GetAudienceName(audience);
}
