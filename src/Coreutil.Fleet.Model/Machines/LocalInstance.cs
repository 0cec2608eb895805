using System.Security.Cryptography;
using System.Text;
using Coreutil.Core.ServiceManager;

namespace Coreutil.Fleet.Machines;

/// <summary>
/// Identifies this installation during this boot by a random word in state_dir and the boot ID. After a crash, fleetd recognises its own registration by it. A
/// copy of the machine has another boot ID, and therefore another instance.
/// </summary>
public static class LocalInstance
{
    /// <exception cref="IOException">The directory cannot be used.</exception>
    public static string Read(string stateDirectory)
    {
        string file = Path.Combine(stateDirectory, "instance");
        string word = File.Exists(file) ? File.ReadAllText(file).Trim() : "";
        if (word.Length == 0)
        {
            word = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(16));
            File.WriteAllText(file, word);
        }

        return Convert.ToHexStringLower(SHA256.HashData(Encoding.ASCII.GetBytes($"{word} {BootIdentity.Read()}")))[..16];
    }
}
