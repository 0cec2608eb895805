using System.Text.Json;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Alerts;

/// <summary>What the alerts need from a machine.</summary>
/// <param name="Sender">The machine's name in messages.</param>
public sealed record AlertGround(
    IRegistry Registry, IKeysApi Keys, RegistryKeys Paths, ISecretSource Secrets, Webhook Webhook, string Sender, TimeProvider Time);

/// <summary>The response to a change of the receiver.</summary>
public sealed record AlertReceipt(bool HasHeartbeat);

/// <summary>Enables and disables the messages.</summary>
public sealed class AlertSetup(AlertGround ground)
{
    private static readonly TimeSpan _mirrorTimeout = TimeSpan.FromSeconds(3);

    public static bool CanSend(MachineState machine) => machine is { IsEngineDisabled: false, IsNative: true };

    /// <summary>Stores the setting only after the receiver has accepted a test.</summary>
    /// <exception cref="InvalidDataException">The secret, a machine or the receiver does not allow it.</exception>
    public async Task<AlertReceipt> EnableAsync(string secret, CancellationToken cancel)
    {
        var snapshot = ground.Registry.Snapshot;
        Refuse(SecretVersion.IsName(secret) ? null : "give the name of a secret that has the URL: see 'fleetctl secret list'");
        Refuse(snapshot.Machines.Values.Where(machine => !machine.IsEngineDisabled).Select(WhyUnable).OfType<string>().FirstOrDefault());
        var receiver = await Receiver.ReadAsync(secret, snapshot, ground.Secrets, cancel);
        string? error = await ground.Webhook.PostAsync(receiver, AlertMessage.Test(ground.Sender), cancel)
            ?? await ground.Webhook.BeatAsync(receiver, cancel);
        Refuse(error is null ? null : $"{error}, so nothing has changed: correct it with {Hint.Of("secret set", secret, "FILE")}");

        var setting = new AlertSetting(secret, ground.Time.GetUtcNow());
        string value = JsonSerializer.Serialize(setting, OperationJson.Default.AlertSetting);
        await ground.Keys.SetAsync(ground.Paths.AlertSetting, value, new(), cancel);
        await WaitUntilShownAsync(setting, cancel);
        return new(receiver.Heartbeat is not null);
    }

    public async Task<AlertReceipt> DisableAsync(CancellationToken cancel)
    {
        await ground.Keys.DeleteIfPresentAsync(ground.Paths.AlertSetting, cancel);
        await WaitUntilShownAsync(setting: null, cancel);
        return new(HasHeartbeat: false);
    }

    private static void Refuse(string? reason)
    {
        if (reason is not null)
        {
            throw new InvalidDataException(reason);
        }
    }

    private static string? WhyUnable(MachineState machine)
    {
        string start = $"Machine({machine.Id}) would send nothing while it leads, because it";
        if (!CanSend(machine))
        {
            return $"{start} {MachineState.UpstreamAdvice}";
        }

        return machine.SecretKeyId is null ? $"{start} has no key for secrets: {SecretKey.Advice}" : null;
    }

    /// <summary>The user's next command must find the change in this machine's mirror.</summary>
    private async Task WaitUntilShownAsync(AlertSetting? setting, CancellationToken cancel)
    {
        long begun = ground.Time.GetTimestamp();
        while (ground.Time.GetElapsedTime(begun) < _mirrorTimeout)
        {
            long seen = ground.Registry.Version;
            if (ground.Registry.Snapshot.AlertSetting == setting)
            {
                return;
            }

            await ground.Registry.WaitForChangeAsync(seen, _mirrorTimeout, cancel);
        }
    }
}
