using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Finds the units whose file names another value of a secret than the current one. That happens if a unit is created while the secret
/// changes, or if that deployment halts.
/// </summary>
public static class StaleSecrets
{
    /// <summary>Returns the names of the secrets. One that a deployment is changing now does not count.</summary>
    public static IEnumerable<string> Of(Job job, RegistrySnapshot snapshot)
    {
        foreach (string name in job.Application.Credentials)
        {
            if (snapshot.CurrentSecret(name) is { } current && Lacks(job, current) && !IsChanging(name, snapshot))
            {
                yield return name;
            }
        }
    }

    public static bool Lacks(Job job, SecretVersion version) =>
        !job.IsExtra && job.Application.Credentials.Contains(version.Name) && !job.Application.Secrets.Contains(version);

    /// <summary>Continues a sentence that begins with the unit's name.</summary>
    public static string Describe(string secret) =>
        $"does not have the current value of the secret {secret}: run {Hint.Of("secret deploy", secret)}";

    private static bool IsChanging(string secret, RegistrySnapshot snapshot) =>
        snapshot.OpenDeployments.Any(deployment => deployment.Plan.AllSecrets.Any(change => change.To.Name == secret));
}
