using Coreutil.Core.Releases;

namespace Coreutil.Fleet.Api.Client;

/// <summary>A client whose changes can be refused before they leave it, because of the releases that it works with.</summary>
public interface IGuardedApi
{
    /// <summary>Is awaited before each change, and refuses it with an exception.</summary>
    Func<CancellationToken, Task> BeforeChange { get; set; }

    /// <summary>Returns the programs of coreutil that must understand what this client sends. fleet 1.0 is none of them.</summary>
    Task<RunningRelease[]> ListReleasesAsync(CancellationToken cancel);
}
