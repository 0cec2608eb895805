namespace Coreutil.Fleet.Containers.Images;

/// <param name="Text">The unit's file. It decides which machines fit.</param>
/// <param name="Login">The value of <c>ImageLogin=</c>, which one fleetd gives to another because a worker cannot read it.</param>
/// <param name="App">The application of the unit. It decides which workers may get the login.</param>
public sealed record ImageRequest(string Unit, string Text, byte[]? Login = null, string? App = null);

/// <param name="Volumes">The directories that the image declares for its data, if it was pulled.</param>
/// <param name="Digest">Null if no machine fits the unit, and for an uploaded image.</param>
/// <param name="Architectures">Those of the machines that fit the unit, unless a tag was pulled.</param>
public sealed record ImageAnswer(string[] Volumes, string? Digest = null, string[]? Architectures = null);

/// <summary>Only a fleetd can answer this, and the registry of units cannot.</summary>
public interface IImagesApi
{
    /// <summary>Lets a machine that fits the unit pull its tag. It refuses an image that is missing, or for another processor.</summary>
    Task<ImageAnswer> ResolveImageAsync(ImageRequest request, CancellationToken cancel);
}
