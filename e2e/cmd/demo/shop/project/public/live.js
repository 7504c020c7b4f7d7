// Keeps the banner up to date. A deploy or a lost server ends the WebSocket, so the page reconnects.
function connect() {
  const state = document.getElementById('live');
  const socket = new WebSocket(`ws://${location.host}/live`);
  socket.onmessage = (event) => {
    const { banner, server } = JSON.parse(event.data);
    document.getElementById('banner').textContent = banner;
    state.textContent = `Its WebSocket is connected to server ${server}.`;
  };
  socket.onclose = () => {
    state.textContent = 'Its WebSocket is reconnecting …';
    setTimeout(connect, 500);
  };
}

connect();
