namespace Coreutil.Fleetctl.Import;

/// <summary>Turns the secrets and configs of a project into secrets of fleet.</summary>
internal static class SecretMounts
{
    public static void Declare(ComposeValue project, IReadOnlyDictionary<string, string> environment, ImportPlan plan)
    {
        foreach (var secret in project["secrets"].Entries.Concat(project["configs"].Entries))
        {
            secret["name"].Skip();
            string? ofVariable = environment.GetValueOrDefault(secret["environment"].Text ?? "");
            if (secret["file"].Text is { Length: > 0 } path)
            {
                plan.AddSecretFile(secret, secret.Name, path);
            }
            else if ((secret["content"].Text ?? ofVariable) is { } value)
            {
                plan.AddSecret(secret, secret.Name, value);
            }
            else
            {
                plan.Refuse(secret, "its value is unknown: give it a 'file', or export its variable");
            }
        }
    }

    public static void AddTo(ContainerText unit, ComposeValue service, ImportPlan plan)
    {
        Array.ForEach(service["secrets"].Items, mount => Add(mount, "/run/secrets"));
        Array.ForEach(service["configs"].Items, mount => Add(mount, "/"));

        void Add(ComposeValue mount, string directory)
        {
            string name = mount["source"].RequiredText;
            (string Name, string? Value)[] options =
            [
                ("target", Path.Combine(directory, mount["target"].Text ?? name)),
                ("uid", mount["uid"].Text), ("gid", mount["gid"].Text), ("mode", mount["mode"].Octal),
            ];
            if (options.Any(option => option.Value.AsSpan().ContainsAny(", \"'\\")))
            {
                plan.Refuse(mount, "Secret= cannot hold a comma, blank, quote or backslash: choose another target");
                return;
            }

            var given = options.Where(option => option.Value is not null).Select(option => $",{option.Name}={option.Value}");
            unit.Add(mount, "Secret", name + string.Concat(given), prefix: "@APP@-");
        }
    }
}
