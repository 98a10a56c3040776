# Stands for an installed driver.
require "socket"

def call(*words)
  TCPSocket.open("redis", 6379) do |socket|
    socket.write("*#{words.size}\r\n#{words.map { |word| "$#{word.size}\r\n#{word}\r\n" }.join}")
    socket.recv(4096).split("\r\n")[1]
  end
end
