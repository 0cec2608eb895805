using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Alerts;

/// <summary>The URLs in the secret of the alerts. They are passwords, so no error repeats any part of them.</summary>
public sealed class Receiver(Uri alerts, Uri? heartbeat)
{
    public const string AlertVariable = "ALERT_URL";
    public const string HeartbeatVariable = "HEARTBEAT_URL";

    public Uri Alerts => alerts;

    public Uri? Heartbeat => heartbeat;

    /// <exception cref="InvalidDataException">The secret is missing or unusable.</exception>
    public static async Task<Receiver> ReadAsync(string secret, RegistrySnapshot snapshot, ISecretSource secrets, CancellationToken cancel)
    {
        var version = snapshot.CurrentSecret(secret)
            ?? throw new InvalidDataException($"the secret {secret} is not set: run {Hint.Of("secret set", secret, "FILE")}");
        return Parse(secret, await secrets.ReadAsync(version, cancel));
    }

    /// <exception cref="InvalidDataException">The value is unusable.</exception>
    public static Receiver Parse(string secret, byte[] value)
    {
        var variables = SecretEnvironment.ReadFile(secret, value).ToLookup(line => line.Key, line => line.Value);
        return new(Find(AlertVariable) ?? throw Needs(AlertVariable), Find(HeartbeatVariable));

        Uri? Find(string name)
        {
            string[] texts = [.. variables[name].Where(one => one.Length > 0).Distinct()];
            if (texts is not [var text])
            {
                return texts is [] ? null : throw new InvalidDataException($"the secret {secret} has several lines with {name}: keep one");
            }

            // No request carries what follows #, so a password with that sign would be taken for the host.
            if (text.AsSpan().ContainsAny("# \t\n"))
            {
                throw new InvalidDataException($"{name} in the secret {secret} has a blank or #: remove it, or write %20 or %23");
            }

            return Uri.TryCreate(text, UriKind.Absolute, out var url) && url.Scheme is "http" or "https" ? url : throw Needs(name);
        }

        InvalidDataException Needs(string name) =>
            new($"the secret {secret} needs a line of the form {name}=https://HOST/PATH, with any password percent-encoded");
    }
}
