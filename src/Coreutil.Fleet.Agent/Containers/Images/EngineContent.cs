using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Containers.Images;

/// <summary>The names of things that fleet has in an engine.</summary>
public sealed record EngineContent(string[] Containers, string[] Images, string[] Networks)
{
    public string[] All => [.. Containers, .. Images, .. Networks];

    /// <param name="units">Each has an image.</param>
    public static EngineContent Of(ApplicationSettings[] units) => new(
        [.. units.Select(unit => unit.Container!.Name)],
        [.. units.Select(unit => unit.Image!.OwnTag), .. units.Select(unit => unit.Container!.TagWithCheck)],
        [.. units.SelectMany(unit => unit.Container!.NamedNetworks)]);

    /// <summary>True if the unit can start with these.</summary>
    public bool Suffices(ApplicationSettings unit) =>
        Images.Contains(unit.Image!.OwnTag) && unit.Container!.NamedNetworks.All(Networks.Contains);
}
