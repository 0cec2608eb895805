using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Api;

/// <summary>The secrets of the cluster. No method returns a value. A refusal is a <see cref="FleetApiException"/>.</summary>
public interface ISecretsApi
{
    Task<SecretEntry[]> ListSecretsAsync(CancellationToken cancel);

    /// <summary>
    /// Stores a value. The first one of a secret becomes the current one. A later one needs a deployment with
    /// <see cref="DeployRequest.Secret"/>.
    /// </summary>
    Task<SecretReceipt> StoreSecretAsync(string name, SecretValue value, CancellationToken cancel);

    /// <summary>Stores values, and begins one deployment that brings them to their units together.</summary>
    Task<Deployment> SetSecretsAsync(SecretsRequest request, CancellationToken cancel);

    /// <summary>Refuses a secret that a unit uses. Returns the other secrets.</summary>
    Task<SecretEntry[]> RemoveSecretAsync(string name, CancellationToken cancel);

    /// <summary>Ends the pause after a failed order of a certificate. The present one stays until the new one is there.</summary>
    Task RetryCertificateAsync(string host, CancellationToken cancel);
}

/// <param name="Version">Null if units name the secret, and it is not set.</param>
/// <param name="Time">When the current value was set.</param>
/// <param name="Units">The units that name the secret.</param>
public sealed record SecretEntry(string Name, ImmutableArray<string> Units, string? Version = null, DateTimeOffset? Time = null)
{
    /// <summary>The units that do not have the current value.</summary>
    public IReadOnlyList<string>? Stale { get; init; }
}

/// <param name="Values">The values by the names of their secrets.</param>
public sealed record SecretsRequest(Dictionary<string, byte[]> Values, DeployPace Pace, bool IsSurge = false, bool IsDryRun = false);

public sealed record SecretValue(byte[] Value);

/// <param name="Version">The current version if it has the same value, or else a new one.</param>
/// <param name="IsFirst">The secret had no value, so no unit runs with another one.</param>
public sealed record SecretReceipt(SecretVersion Version, bool IsFirst);
