using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Deployments;

/// <summary>Gives the files of a deployment the versions of their secrets (<see cref="SecretPins"/>).</summary>
internal static class DeployFiles
{
    /// <summary>
    /// Returns the files with the current values. A rollback gets them too, because an old program must still reach today's database.
    /// </summary>
    public static Dictionary<string, StoredUnit> Pin(IReadOnlyDictionary<string, StoredUnit> files, RegistrySnapshot snapshot)
    {
        var pinned = files.ToDictionary(file => file.Key, file => SecretPins.Apply(file.Key, file.Value, snapshot.CurrentSecret));

        // An instance needs a file of its own if the name of a secret has %i.
        var instances = snapshot.Jobs.Values.Where(job => !job.IsExtra && files.ContainsKey(job.Service));
        foreach (var job in instances.Where(job => !files.ContainsKey(job.Name)))
        {
            if (SecretPins.Apply(job.Name, files[job.Service], snapshot.CurrentSecret) is var own && own != pinned[job.Service])
            {
                pinned[job.Name] = own;
            }
        }

        return pinned;
    }

    /// <summary>Returns the present files of the units that use these secrets and lack one of the values, with the values.</summary>
    public static Dictionary<string, StoredUnit> WithSecrets(SecretVersion[] versions, RegistrySnapshot snapshot) => (
        from job in versions.SelectMany(version => UsersOf(version.Name, snapshot)).DistinctBy(job => job.Name)
        let file = SecretPins.Apply(
            job.Name, job.Unit, name => versions.FirstOrDefault(one => one.Name == name) ?? snapshot.CurrentSecret(name))
        where job.Version != JobVersion.Of(file.Hash)
        select (job.Name, file)).ToDictionary();

    public static IEnumerable<Job> UsersOf(string secret, RegistrySnapshot snapshot) =>
        snapshot.Jobs.Values.Where(job => !job.IsExtra && job.Application.Credentials.Contains(secret));
}
