namespace Coreutil.Fleet.Machines;

/// <summary>Words the advice to install something for the package manager of a host.</summary>
public static class PackageManagers
{
    /// <summary>The first one that a host has counts, because Fedora CoreOS also has a dnf, which cannot change its /usr.</summary>
    public static string[] Programs => ["rpm-ostree", "apt-get", "dnf", "zypper", "pacman", "apk"];

    /// <param name="manager">Null if it is unknown, or if the host has none, like Flatcar.</param>
    public static string Advise(string? manager, string packages) => CommandsFor(manager, packages) is [.., var install]
        ? $"run '{install}' there"
        : $"install {packages} there, in /opt/bin (writable only by root) if it has no package manager";

    /// <summary>Returns no command for an unknown manager. The image of a rented server often has no lists for apt yet.</summary>
    public static string[] CommandsFor(string? manager, string packages) => manager switch
    {
        "apt-get" => ["apt-get update", $"apt-get install -y {packages}"],
        "dnf" or "zypper" => [$"{manager} install -y {packages}"],
        "rpm-ostree" => [$"rpm-ostree install --apply-live {packages}"],
        "pacman" => [$"pacman -S {packages}"],
        "apk" => [$"apk add {packages}"],
        _ => [],
    };
}
