using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Learning.Skills;

/// <summary>Extension methods that add skills to a peer.</summary>
internal static class SkillsExtensions
{
    /// <summary>Serves public skills and keeps the installed skills current. Call this method after registering <see cref="ActorKeys.Matrix"/>.</summary>
    public static AkkaConfigurationBuilder WithSkills(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, _, resolver) =>
            {
                // The library follows the store before the first update reads it, so that no change is missed.
                resolver.GetService<SkillLibrary>().Start(() => system.EventStream.Publish(new SkillsActor.Changed()));
                var skills = resolver.GetService<SkillService>();
                system.StartChild(Component.Skills, ActorProps.Create(() => new SkillsActor(skills)), "updater");
            }
        );
}
