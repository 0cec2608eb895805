namespace Coreutil.Fleet.Machines;

/// <summary>Words the advice to install something for the package manager of a host.</summary>
public static class PackageManagers
{
    /// <summary>The first one that a host has counts, because Fedora CoreOS also has a dnf, which cannot change its /usr.</summary>
    public static string[] Programs => ["rpm-ostree", "apt-get", "dnf", "zypper", "pacman", "apk"];

    /// <param name="manager">Null if it is unknown, or if the host has none, like Flatcar.</param>
    public static string Advise(string? manager, string packages) => manager switch
    {
        "apt-get" or "dnf" or "zypper" => $"run '{manager} install -y {packages}' there",
        "rpm-ostree" => $"run 'rpm-ostree install --apply-live {packages}' there",
        "pacman" => $"run 'pacman -S {packages}' there",
        "apk" => $"run 'apk add {packages}' there",
        _ => $"install {packages} there, in /opt/bin (writable only by root) if it has no package manager",
    };
}
