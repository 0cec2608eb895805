using Coreutil.Core.Go;

namespace Coreutil.Fleetctl.Import;

/// <summary>Translates the limits, rights and other keys of a service that each become one option of the engine.</summary>
internal sealed class EngineSettings(ComposeValue service, ContainerText unit, ImportPlan plan)
{
    private static readonly (string Key, string Setting)[] _settings =
    [
        ("hostname", "HostName"), ("working_dir", "WorkingDir"), ("group_add", "GroupAdd"), ("expose", "ExposeHostPort"),
        ("dns", "DNS"), ("dns_search", "DNSSearch"), ("dns_opt", "DNSOption"), ("cap_add", "AddCapability"), ("cap_drop", "DropCapability"),
        ("init", "RunInit"), ("tmpfs", "Tmpfs"), ("stop_signal", "StopSignal"), ("logging.driver", "LogDriver"),
        ("pids_limit", "PidsLimit"), ("deploy.resources.limits.pids", "PidsLimit"),
        ("mem_limit", "Memory"), ("deploy.resources.limits.memory", "Memory"), ("shm_size", "ShmSize"),
    ];

    /// <summary>Quadlet has no settings for these, and both engines have the flags.</summary>
    private static readonly (string Key, string Flag)[] _flags =
    [
        ("privileged", "privileged"), ("tty", "tty"), ("pid", "pid"), ("ipc", "ipc"), ("uts", "uts"), ("cgroup", "cgroupns"),
        ("cpus", "cpus"), ("deploy.resources.limits.cpus", "cpus"), ("cpu_shares", "cpu-shares"), ("cpuset", "cpuset-cpus"),
        ("mem_reservation", "memory-reservation"), ("deploy.resources.reservations.memory", "memory-reservation"),
        ("memswap_limit", "memory-swap"), ("oom_score_adj", "oom-score-adj"),
    ];

    private static readonly (string Key, string Reason)[] _dropped =
    [
        ("develop", "it is for 'docker compose watch'"), ("attach", "the output goes to the journal"),
        ("stdin_open", "a unit has no input"), ("profiles", "deploy starts every file"),
        ("platform", "a machine runs images of its own platform"), ("pull_policy", "fleet gets an image before its deployment"),
        ("healthcheck.start_interval", "Quadlet has no such setting"), ("deploy.placement", "it is for Swarm"),
        ("deploy.update_config", "it is for Swarm"), ("deploy.rollback_config", "it is for Swarm"), ("deploy.labels", "it is for Swarm"),
        ("deploy.mode", "it is for Swarm"), ("deploy.resources.reservations.cpus", "it is for Swarm"),
    ];

    public void Add()
    {
        AddUser(service["user"]);
        Array.ForEach(_settings, one => AddSetting(Find(one.Key), one.Setting));
        Array.ForEach(_flags, one => AddFlag(Find(one.Key), one.Flag));
        Array.ForEach(_dropped, one => Drop(Find(one.Key), one.Reason));
        Array.ForEach(service["ulimits"].Entries, AddLimit);
        Array.ForEach(service["devices"].Items, AddDevice);
        Array.ForEach(service["security_opt"].Items, AddSecurityOption);
        AddStopTimeout(service["stop_grace_period"]);

        // ReadOnly= and the bare flag would cover /run and /tmp on Docker, where Compose shows the image's files.
        unit.AddWords(service["read_only"], "PodmanArgs", service["read_only"].IsTrue ? ["--read-only=true"] : []);
    }

    /// <summary>Compose gives all sizes in bytes.</summary>
    private static string FormatSize(string text) =>
        long.TryParse(text, out long bytes) && bytes > 0 && bytes % (1 << 20) == 0 ? $"{bytes >> 20}m" : text;

    private ComposeValue Find(string path) => path.Split('.').Aggregate(service, (parent, key) => parent[key]);

    private void AddSetting(ComposeValue key, string setting)
    {
        foreach (string text in key.Texts)
        {
            unit.Add(key, setting, setting is "Memory" or "ShmSize" ? FormatSize(text) : text);
        }
    }

    private void AddFlag(ComposeValue key, string flag)
    {
        if (key.Text?.Split(':') is ["service" or "container", _])
        {
            plan.Refuse(key, "fleet cannot share the namespace of another container: remove the key");
        }
        else if (key.IsSet)
        {
            unit.AddWords(key, "PodmanArgs", key.IsTrue ? $"--{flag}" : $"--{flag}={key.Text}");
        }
    }

    private void Drop(ComposeValue key, string reason)
    {
        key.Skip();
        if (!key.IsEmpty)
        {
            plan.Note(key, $"left out, because {reason}");
        }
    }

    private void AddUser(ComposeValue user)
    {
        foreach (var (name, setting) in (user.Text ?? "").Split(':', 2).Zip(["User", "Group"]).Where(one => one.First.Length > 0))
        {
            unit.Add(user, setting, name);
        }
    }

    /// <summary>Compose leaves out a limit of 0.</summary>
    private void AddLimit(ComposeValue limit)
    {
        string value = limit.IsMap ? $"{limit["soft"].Text ?? "0"}:{limit["hard"].Text ?? "0"}" : limit.RequiredText;
        unit.Add(limit, "Ulimit", $"{limit.Name}={value}");
    }

    private void AddDevice(ComposeValue device)
    {
        string?[] parts = device.IsMap ? [device["source"].Text, device["target"].Text, device["permissions"].Text] : [device.Text];
        unit.Add(device, "AddDevice", string.Join(':', parts.Where(part => part is not (null or "rwm")).Distinct()));
    }

    private void AddSecurityOption(ComposeValue option)
    {
        switch (option.RequiredText.Split([':', '='], 2))
        {
            case ["no-new-privileges"] or ["no-new-privileges", "true"]:
                unit.Add(option, "NoNewPrivileges", "true");
                break;
            case ["label", "disable"]:
                unit.Add(option, "SecurityLabelDisable", "true");
                break;
            case ["seccomp", not ("unconfined" or ['/', ..])]:
                plan.Refuse(option, "fleet does not upload a profile: put it on the machines, and give its full path");
                break;
            case ["seccomp", var profile]:
                unit.Add(option, "SeccompProfile", profile);
                break;
            case var parts:
                unit.AddWords(option, "PodmanArgs", $"--security-opt={string.Join('=', parts)}");
                break;
        }
    }

    private void AddStopTimeout(ComposeValue period)
    {
        if (GoDuration.TryParse(period.Text ?? "", out var time))
        {
            unit.Add(period, "StopTimeout", $"{(long)Math.Ceiling(time.TotalSeconds)}");
        }
        else if (period.IsSet)
        {
            plan.Refuse(period, "write a time such as 1m30s");
        }
    }
}
